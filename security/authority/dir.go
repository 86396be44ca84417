package authority

import (
	"crypto/rand"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/security"
)

const (
	authorityFile = "authority.key"

	// MaxLife is the validity of an authority. No certificate outlives its authority.
	MaxLife = 3650 * 24 * time.Hour

	// clocksDiffer is how long before its issue a certificate is valid.
	clocksDiffer = time.Hour
)

// Dir is the path of a directory with an authority and its certificates.
type Dir string

// Refused means that the directory's contents do not allow a change. Nothing was changed.
type Refused struct{ Why string }

func (e *Refused) Error() string { return e.Why }

func refuse(format string, args ...any) error { return &Refused{fmt.Sprintf(format, args...)} }

func (d Dir) join(name string) string { return filepath.Join(string(d), name) }

// KeyPath returns the path of the authority's key.
func (d Dir) KeyPath() string {
	if d.HasHosts() {
		return d.join(adminsKey)
	}
	return d.join(authorityFile)
}

// Init makes an authority and one certificate for each role, named after it, in a new or empty
// directory. hosts are those of the schedulers, stores and gateways.
func (d Dir) Init(hosts []string, life time.Duration) error {
	if _, err := request(string(Store), Store, hosts); err != nil {
		return err
	}
	if _, err := d.create(authorityFile); err != nil {
		return err
	}
	for _, role := range Roles {
		own := hosts
		if !role.Serves() {
			own = nil
		}
		if err := d.Add(string(role), role, own, life); err != nil {
			return err
		}
	}
	return nil
}

// create writes a new authority to the named file, if the directory is new or empty.
func (d Dir) create(name string) (*Authority, error) {
	if entries, _ := os.ReadDir(string(d)); len(entries) > 0 { // the next steps report other faults
		return nil, refuse("%s is not empty: choose another directory, or add a certificate to its authority", d)
	}
	if err := os.MkdirAll(filepath.Dir(d.join(name)), 0o700); err != nil {
		return nil, err
	}

	// Of two commands at once, only one creates the file. Both would otherwise sign certificates.
	file, err := os.OpenFile(d.join(name), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil, refuse("another command is creating an authority in %s", d)
	} else if err != nil {
		return nil, err
	}
	if err := file.Close(); err != nil {
		return nil, err
	}

	a, err := newAuthority()
	if err != nil {
		return nil, err
	}
	return a, write(d.join(name), a.key, a.trusted...)
}

// newAuthority makes one with a name of its own, by which TLS tells it from its predecessor.
func newAuthority() (*Authority, error) {
	now := time.Now()
	return New(certinfo.AuthorityPrefix+rand.Text()[:8], now.Add(-clocksDiffer), now.Add(MaxLife))
}

// Add issues a certificate under a new name.
func (d Dir) Add(name string, role Role, hosts []string, life time.Duration) error {
	r, err := request(d.withoutHost(name), role, hosts)
	if err != nil {
		return err
	}
	a, err := d.signer()
	if err != nil {
		return err
	}
	if err := os.Mkdir(d.join(name), 0o700); errors.Is(err, fs.ErrExist) {
		return refuse("%s exists: renew it, or choose another name", d.join(name))
	} else if err != nil {
		return err
	}
	return d.issueFirst(a, name, r, life)
}

// Reissue gives an existing folder a key and a certificate as Add would. Unlike a renewal, the
// certificate counts as that of a new folder, so earlier revocations of its user do not apply to it.
func (d Dir) Reissue(name string, life time.Duration) error {
	a, err := d.signer()
	if err != nil {
		return err
	}
	c, err := d.Certificate(name)
	if err != nil {
		return err
	}

	role := Role(c.Subject.CommonName)
	if role.Serves() {
		return refuse("%s is the certificate of a server: renew it", d.join(name))
	}
	r, err := request(d.withoutHost(name), role, nil)
	if err != nil {
		return err
	}
	return d.issueFirst(a, name, r, life)
}

// Renew replaces the named certificates and their keys. Each keeps its role and hosts. The
// renewed certificate of a revoked user is revoked too.
func (d Dir) Renew(names []string, life time.Duration) error {
	return d.RenewWithHosts(names, nil, life)
}

// RenewWithHosts is like Renew, and adds hosts to each certificate, which must then be a server's.
func (d Dir) RenewWithHosts(names, hosts []string, life time.Duration) error {
	a, err := d.signer()
	if err != nil {
		return err
	}
	requests := make([]Request, len(names))
	for i, name := range names {
		if _, err := os.Stat(d.join(name)); errors.Is(err, fs.ErrNotExist) {
			return refuse("%s has no certificate named %q: flotilla cert show lists them", string(d), name)
		}
		c, err := d.Certificate(name)
		if err != nil {
			return err
		}
		requests[i] = Request{Subject: c.Subject, Hosts: certinfo.Hosts(c)}
		if len(hosts) > 0 {
			extended, err := request(d.withoutHost(name), Role(c.Subject.CommonName), append(requests[i].Hosts, hosts...))
			if err != nil {
				return err
			}
			requests[i].Hosts = extended.Hosts
		}
	}
	for i, name := range names {
		if err := d.keepEarlier(name); err != nil {
			return err
		}
		if err := d.issue(a, name, requests[i], nil, life); err != nil {
			return err
		}
	}
	return nil
}

// issueFirst issues the first certificate of a folder. A user's gets the mark that tells it from
// the revoked ones of that name.
func (d Dir) issueFirst(a *Authority, name string, r Request, life time.Duration) error {
	var serial *big.Int
	if !Role(r.Subject.CommonName).Serves() {
		serial = certinfo.Mark(&r.Subject, time.Now())
	}
	return d.issue(a, name, r, serial, life)
}

func (d Dir) issue(a *Authority, name string, r Request, serial *big.Int, life time.Duration) error {
	now := time.Now()
	r.From, r.To = now.Add(-clocksDiffer), now.Add(life)
	if end := a.trusted[0].NotAfter; r.To.After(end) {
		r.To = end
	}

	others, err := d.alsoTrusted(&x509.Certificate{Subject: r.Subject})
	if err != nil {
		return err
	}
	return a.issue(d.join(name), r, serial, others)
}

// Rotate makes a new authority, which signs from now on. Every ca.pem trusts it and the old one.
func (d Dir) Rotate() error {
	old, err := d.Load()
	if err != nil {
		return err
	}
	if len(old.trusted) > 1 {
		return refuse("the last rotation has not ended: renew the certificates, then retire the old authority")
	}
	a, err := newAuthority()
	if err != nil {
		return err
	}
	a.trusted = append(a.trusted, old.trusted...)
	return d.save(a)
}

// Retire removes the old authority from every ca.pem, once no certificate depends on it.
func (d Dir) Retire() error {
	a, err := d.Load()
	if err != nil {
		return err
	}
	if len(a.trusted) == 1 {
		return refuse("%s has no old authority: rotate first", d)
	}
	names, err := d.NamesInUse()
	if err != nil {
		return err
	}
	var old []string
	for _, name := range names {
		c, err := d.Certificate(name)
		if err != nil {
			return err
		}
		if c.CheckSignatureFrom(a.trusted[0]) != nil {
			old = append(old, name)
		}
	}
	if len(old) > 0 {
		return refuse("the old authority has signed %s: renew them first, or delete their directories", strings.Join(old, ", "))
	}
	a.trusted = a.trusted[:1]
	return d.save(a)
}

// Names returns the sorted names of the certificates.
func (d Dir) Names() (names []string, err error) {
	if _, err := d.Load(); err != nil {
		return nil, err
	}
	return d.namesIn("")
}

// namesIn returns the names of the certificates in a host's folder, or all names if host is empty.
func (d Dir) namesIn(host string) (names []string, err error) {
	entries, err := os.ReadDir(d.join(host))
	for _, e := range entries {
		name := path.Join(host, e.Name())
		switch {
		case !e.IsDir():
		case mayExist(d.Config(name).CertPath) && checkName(e.Name()) == nil:
			names = append(names, name)
		case host == "" && d.isHost(name):
			inner, err := d.namesIn(name)
			if err != nil {
				return nil, err
			}
			names = append(names, inner...)
		}
	}
	return names, err
}

// Certificate returns the named certificate.
func (d Dir) Certificate(name string) (*x509.Certificate, error) {
	if err := checkName(d.withoutHost(name)); err != nil {
		return nil, err
	}
	all, err := security.ReadCertificates(d.Config(name).CertPath)
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// Load returns the authority.
func (d Dir) Load() (*Authority, error) {
	if _, err := os.Stat(d.KeyPath()); errors.Is(err, fs.ErrNotExist) {
		return nil, refuse("%s does not exist: name the directory of an authority, or make one with flotilla cert init", d.KeyPath())
	}
	key, err := security.ReadKey(d.KeyPath())
	if err != nil {
		return nil, err
	}
	trusted, err := security.ReadCertificates(d.KeyPath())
	return &Authority{key, trusted}, err
}

// signer returns the authority if it can still sign.
func (d Dir) signer() (*Authority, error) {
	a, err := d.Load()
	if err == nil && time.Now().After(a.trusted[0].NotAfter) {
		return nil, refuse("the authority has expired on %s: rotate it", a.trusted[0].NotAfter.Format(time.DateOnly))
	}
	return a, err
}

// save writes every ca.pem, and the authority last: until then the change can be repeated.
func (d Dir) save(a *Authority) error {
	names, err := d.Names()
	if err != nil {
		return err
	}
	for _, name := range names {
		c, _ := d.Certificate(name) // the holder of a damaged one is no application
		others, err := d.alsoTrusted(c)
		if err != nil {
			return err
		}
		if err := write(d.Config(name).CAPath, nil, slices.Concat(a.trusted, others)...); err != nil {
			return err
		}
	}
	return write(d.KeyPath(), a.key, a.trusted...)
}
