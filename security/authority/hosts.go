package authority

import (
	"crypto/x509"
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/security"
)

// adminsKey is the authority's file in a directory with folders for hosts.
const adminsKey = string(Admin) + "/" + authorityFile

// InitForHosts is like Init for a directory that will have a folder for each host. It creates only
// the administrator's certificate, and keeps the authority beside it.
func (d Dir) InitForHosts(life time.Duration) error {
	r, err := request(string(Admin), Admin, nil)
	if err != nil {
		return err
	}

	a, err := d.create(adminsKey)
	if err != nil {
		return err
	}
	return d.issueFirst(a, string(Admin), r, life)
}

// HasHosts reports whether InitForHosts has created the directory. A certificate may then be named
// HOST/NAME, where HOST is a folder with a file host.toml.
func (d Dir) HasHosts() bool {
	_, err := os.Stat(d.join(adminsKey))
	return err == nil && !mayExist(d.join(authorityFile))
}

// isHost keeps renewals and rotations away from other folders, which may have other authorities.
func (d Dir) isHost(name string) bool {
	return validHost.MatchString(name) && d.HasHosts() && mayExist(d.join(name+"/host.toml"))
}

// withoutHost returns the NAME of HOST/NAME, and any other name unchanged.
func (d Dir) withoutHost(name string) string {
	if host, rest, found := strings.Cut(name, "/"); found && d.isHost(host) {
		return rest
	}
	return name
}

// earlierFile has the certificates that renewals have replaced in a host's folder. The host may still
// use one, so its removal must revoke them too.
const earlierFile = "earlier.pem"

// AllCertificates returns the named certificate. In a host's folder, it is followed by the unexpired
// ones that renewals have replaced.
func (d Dir) AllCertificates(name string) ([]*x509.Certificate, error) {
	present, err := d.Certificate(name)
	if err != nil {
		return nil, err
	}

	var earlier []*x509.Certificate
	if file := d.join(name + "/" + earlierFile); mayExist(file) {
		if earlier, err = security.ReadCertificates(file); err != nil {
			return nil, err
		}
	}
	earlier = slices.DeleteFunc(earlier, func(c *x509.Certificate) bool { return c.Equal(present) || time.Now().After(c.NotAfter) })
	return slices.Insert(earlier, 0, present), nil
}

// keepEarlier precedes a renewal. Users need no such file, because they are revoked by name.
func (d Dir) keepEarlier(name string) error {
	if d.withoutHost(name) == name {
		return nil
	}
	all, err := d.AllCertificates(name)
	if err != nil {
		return err
	}
	return write(d.join(name+"/"+earlierFile), nil, all...)
}

// mayExist is also true of a file that cannot be examined, so that reading it reports the cause.
func mayExist(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// NamesInUse is like Names, without the hosts that flotilla init has marked as gone. Their
// certificates may be revoked, and a renewal would give them valid ones.
func (d Dir) NamesInUse() ([]string, error) {
	names, err := d.Names()
	return slices.DeleteFunc(names, func(name string) bool {
		host, _, inHost := strings.Cut(name, "/")
		return inHost && mayExist(d.join(host+"/replaced"))
	}), err
}
