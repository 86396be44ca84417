package certinfo

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"math/big"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// AuthorityPrefix begins the name of each authority that Flotilla creates.
const AuthorityPrefix = "Flotilla authority "

// ClientName is the common name of a client whose user is its certificate's organizational unit.
const ClientName = "client"

// clusterUsers are the names under which a cluster's own servers, jobs and first administrator work.
var clusterUsers = []string{"scheduler", "store", "gateway", "admin", "backup", "standby"}

const (
	// markPrefix begins the subject's attribute serialNumber, which other authorities use too.
	markPrefix = "flotilla-"

	longestWarning = 30 * 24 * time.Hour
)

// Info describes a certificate.
type Info struct {
	// Holder is the name by which it is revoked. Unlike the name in grants, it tells
	// administrators apart. It is empty for a certificate that only its serial number revokes.
	Holder string `json:"holder,omitempty"`

	// Created is the Unix nanosecond at which its folder was created. It is 0 for the folders of
	// earlier releases and other authorities, which therefore precede every revocation.
	Created int64 `json:"created,omitempty"`

	// These are in Unix seconds.
	WarnFrom int64 `json:"warn_from,omitempty"`
	Expires  int64 `json:"expires,omitempty"`

	// Missing means that a server of an earlier release has forwarded the request without all this.
	Missing bool `json:"missing,omitempty"`
}

// Of describes a certificate.
func Of(c *x509.Certificate) Info {
	info := Info{Holder: c.Subject.CommonName, WarnFrom: WarnFrom(c).Unix(), Expires: c.NotAfter.Unix()}
	if units := c.Subject.OrganizationalUnit; len(units) > 0 && (info.Holder == ClientName || info.Holder == "admin") {
		info.Holder = units[0]
	}
	if digits, marked := strings.CutPrefix(c.Subject.SerialNumber, markPrefix); marked {
		info.Created = number(digits)
	}
	return info
}

// IsApplication reports whether a certificate is of the kind that both sites of a pair accept.
func IsApplication(c *x509.Certificate) bool {
	units := c.Subject.OrganizationalUnit
	return c.Subject.CommonName == ClientName && len(units) > 0 && !slices.Contains(clusterUsers, units[0])
}

// WarnFrom returns when less than a quarter of a certificate's validity is left, and less than
// thirty days.
func WarnFrom(c *x509.Certificate) time.Time {
	return c.NotAfter.Add(-min(c.NotAfter.Sub(c.NotBefore)/4, longestWarning))
}

// Mark records the creation of a folder in a subject, and returns the serial number for the
// folder's first certificate. That number ends with the same time, and those of renewals do not.
func Mark(subject *pkix.Name, now time.Time) (serial *big.Int) {
	subject.SerialNumber = markPrefix + strconv.FormatInt(now.UnixNano(), 10)

	random := make([]byte, 12)
	_, _ = rand.Read(random) // it never fails
	random[0] &= 0x7f        // RFC 5280 allows 20 bytes, including the sign
	return new(big.Int).SetBytes(binary.BigEndian.AppendUint64(random, uint64(now.UnixNano())))
}

// Renewed reports whether earlier certificates have the same mark as c.
func Renewed(c *x509.Certificate) bool {
	created, serial := Of(c).Created, c.SerialNumber.Bytes()
	return created != 0 && (len(serial) < 8 || binary.BigEndian.Uint64(serial[len(serial)-8:]) != uint64(created))
}

// AddTo adds the description to the fields with which a server forwards a caller.
func (i Info) AddTo(fields url.Values) url.Values {
	if !i.Missing {
		fields.Set("holder", i.Holder)
		fields.Set("created", strconv.FormatInt(i.Created, 10))
		fields.Set("warn", strconv.FormatInt(i.WarnFrom, 10))
		fields.Set("expires", strconv.FormatInt(i.Expires, 10))
	}
	return fields
}

// From is the inverse of AddTo.
func From(fields url.Values) Info {
	return Info{
		Holder: fields.Get("holder"), Created: number(fields.Get("created")), Missing: !fields.Has("holder"),
		WarnFrom: number(fields.Get("warn")), Expires: number(fields.Get("expires")),
	}
}

// number returns 0 for a malformed time, so that it escapes no revocation.
func number(digits string) int64 {
	n, err := strconv.ParseInt(digits, 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// Hosts returns the names and addresses that a certificate is for.
func Hosts(c *x509.Certificate) []string {
	all := slices.Clone(c.DNSNames)
	for _, ip := range c.IPAddresses {
		all = append(all, ip.String())
	}
	return all
}
