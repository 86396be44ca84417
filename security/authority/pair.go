package authority

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"

	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/security"
)

// PairPath returns the path of the file with the other site's authorities, which only a paired directory has.
func (d Dir) PairPath() string { return filepath.Join(filepath.Dir(d.KeyPath()), "pair-ca.pem") }

// Pair makes the present and future folders of applications also trust the authorities of another
// site, in place of any earlier ones. Without authorities, it ends the pair.
func (d Dir) Pair(others []*x509.Certificate) error {
	a, err := d.Load()
	if err != nil {
		return err
	}
	names, err := d.Names()
	if err != nil {
		return err
	}

	if len(others) == 0 {
		err = os.RemoveAll(d.PairPath())
	} else {
		err = write(d.PairPath(), nil, others...)
	}
	if err != nil {
		return err
	}

	for _, name := range names {
		if c, err := d.Certificate(name); err != nil || !certinfo.IsApplication(c) {
			continue
		}
		if err := write(d.Config(name).CAPath, nil, slices.Concat(a.trusted, others)...); err != nil {
			return err
		}
	}
	return nil
}

// alsoTrusted returns the other site's authorities if the holder of c, which may be nil, is an
// application. Servers, administrators and jobs must never connect to the other site.
func (d Dir) alsoTrusted(c *x509.Certificate) ([]*x509.Certificate, error) {
	if c == nil || !certinfo.IsApplication(c) || !mayExist(d.PairPath()) {
		return nil, nil
	}
	return security.ReadCertificates(d.PairPath())
}
