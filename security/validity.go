package security

import (
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/certinfo"
)

// Use describes how a process uses its certificate.
type Use struct {
	Dials bool     // it connects to others
	Hosts []string // under which it is dialled; none for a pure client
}

// CheckUse returns the reasons for which peers would reject our certificate at a time: it has
// expired, is not valid yet, has another authority, or lacks a name or a purpose. Its error
// joins a BadFile for each. A server starts despite them, because new files or a corrected clock
// fix them.
func (t internals) CheckUse(now time.Time, use Use) error {
	if !t.Enabled() {
		return nil
	}
	m, err := t.load()
	if err != nil {
		return err
	}
	return t.check(m, now, use)
}

func (t *TLS) check(m *material, now time.Time, use Use) error {
	ours := m.certificate.Leaf
	bad := func(why string) error { return &BadFile{"cert-path", t.CertPath, nameOf(ours) + " " + why} }
	var wrong []error
	if err := m.verify(now); err != nil {
		wrong = append(wrong, bad(whyNot(err, ours, now, "an authority in ca-path "+t.CAPath)))
	}
	for _, host := range use.Hosts {
		if err := ours.VerifyHostname(host); err != nil {
			wrong = append(wrong, bad(whyNot(err, ours, now, "")))
		}
	}
	if use.Dials && !serves(ours, x509.ExtKeyUsageClientAuth) {
		wrong = append(wrong, bad("is not for clients: give it the extended key usage clientAuth"))
	}
	if len(use.Hosts) > 0 && !serves(ours, x509.ExtKeyUsageServerAuth) {
		wrong = append(wrong, bad("is not for servers: give it the extended key usage serverAuth"))
	}
	return errors.Join(wrong...)
}

// verify checks our certificate against our own authorities, which the whole cluster usually shares.
func (m *material) verify(now time.Time) error {
	between := x509.NewCertPool()
	for _, c := range m.chain {
		between.AddCert(c)
	}
	_, err := m.certificate.Leaf.Verify(x509.VerifyOptions{
		Roots: m.authorities, Intermediates: between, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
	})
	return err
}

func serves(c *x509.Certificate, usage x509.ExtKeyUsage) bool {
	if len(c.ExtKeyUsage)+len(c.UnknownExtKeyUsage) == 0 {
		return true
	}
	for _, u := range c.ExtKeyUsage {
		if u == usage || u == x509.ExtKeyUsageAny {
			return true
		}
	}
	return false
}

// nameOf returns the subject and serial number of a certificate, for messages.
func nameOf(c *x509.Certificate) string {
	subject := c.Subject
	subject.SerialNumber = "" // a reader would take this attribute for the certificate's serial number
	return fmt.Sprintf("certificate %q, serial %x", subject, c.SerialNumber)
}

// validity returns why a certificate is not valid at a time; empty if it is.
func validity(c *x509.Certificate, now time.Time) string {
	switch {
	case now.After(c.NotAfter):
		return "has expired on " + c.NotAfter.UTC().Format(time.RFC3339) + ": renew it"
	case now.Before(c.NotBefore):
		return fmt.Sprintf("is not valid before %s, and the clock says %s", c.NotBefore.UTC().Format(time.RFC3339), now.UTC().Format(time.RFC3339))
	}
	return ""
}

// whyNot returns why a certificate was rejected, as a phrase that follows its name.
func whyNot(err error, c *x509.Certificate, now time.Time, authorities string) string {
	var (
		unknown x509.UnknownAuthorityError
		host    x509.HostnameError
		invalid x509.CertificateInvalidError
	)
	switch {
	case errors.As(err, &host):
		return fmt.Sprintf("is not for %s but for %s: issue one with that name", host.Host, names(c))
	case validity(c, now) != "":
		return validity(c, now)
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired && invalid.Cert != nil:
		return "is signed by " + nameOf(invalid.Cert) + ", which " + validity(invalid.Cert, now)
	case errors.As(err, &unknown):
		return "is not signed by " + authorities
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return "lacks the required extended key usage: give it serverAuth and clientAuth"
	}
	return "is refused: " + strings.TrimPrefix(err.Error(), "x509: ")
}

// names returns a certificate's hosts, for messages.
func names(c *x509.Certificate) string {
	all := certinfo.Hosts(c)
	if len(all) == 0 {
		return "no host (it has no subjectAltName)"
	}
	return strings.Join(all, ", ")
}
