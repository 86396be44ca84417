package setup

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/serverconfig"
	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/internal/clientdir"
	"github.com/flotillakv/flotilla/internal/textfile"
	"github.com/flotillakv/flotilla/security/authority"
)

const (
	adminFolder  = string(authority.Admin)
	backupUser   = "backup"
	backupFile   = "backup.env"
	standbyUser  = "standby"
	standbyFile  = "standby.env"
	hostFile     = "host.toml"
	replacedFile = "replaced" // marks the folder of a host that has left the cluster
	servicesFile = "services"

	hostConfigDir = "/etc/flotilla" // where a host keeps its folder

	certificateLife = 365 * 24 * time.Hour
)

// host is one machine of the cluster. Its TOML form is the file host.toml.
type host struct {
	Name      string `toml:"name" json:"name"`
	Zone      string `toml:"zone" json:"zone,omitempty"`
	Engine    string `toml:"engine" json:"engine"`
	DNSName   string `toml:"dns-name" json:"dns_name,omitempty"` // the same on all hosts
	Cluster   string `toml:"cluster-name" json:"-"`              // the same on all hosts
	Scheduler bool   `toml:"scheduler" json:"scheduler"`
	Backup    bool   `toml:"-" json:"backup"`            // its folder has backup.env
	Standby   bool   `toml:"-" json:"standby,omitempty"` // its folder has standby.env

	SeparateRoles bool `toml:"-" json:"separate_roles,omitempty"` // its folder has no server.toml
}

// roles returns the servers that run on the host.
func (h host) roles() []authority.Role {
	if h.Scheduler {
		return []authority.Role{authority.Scheduler, authority.Store, authority.Gateway}
	}
	return []authority.Role{authority.Store, authority.Gateway}
}

// listen returns the address on which the host's servers listen. Many machines resolve their own
// name to a loopback address, where nobody else could reach them.
func (h host) listen() string {
	if net.ParseIP(h.Name) == nil {
		return "0.0.0.0"
	}
	return h.Name
}

// isLoopback reports whether the host belongs to a rehearsal on one machine.
func (h host) isLoopback() bool { return net.ParseIP(h.Name).IsLoopback() }

// cluster is what a directory says about its cluster.
type cluster struct {
	dir   string // as the user has typed it
	abs   string
	hosts []host // without those that were replaced; none if the directory is new

	removed []host                    // those that have left without a successor
	ports   map[authority.Role]string // at which clients reach the schedulers and the gateways

	formerName string // the DNS name that this run replaces; certificates keep it for the copies of folders
}

// readCluster reads a directory of flotilla init, which may also be empty or missing.
func readCluster(dir string) (cluster, error) {
	abs, err := filepath.Abs(dir)
	if err != nil {
		return cluster{}, err
	}

	c := cluster{dir: dir, abs: abs, ports: map[authority.Role]string{authority.Scheduler: "2379", authority.Gateway: "8379"}}
	entries, err := os.ReadDir(dir)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return c, command.Usage(err)
	case len(entries) == 0:
		return c, nil
	case !c.authority().HasHosts():
		return c, notMet("%s is not empty, and has no admin/authority.key of an earlier flotilla init: "+
			"choose a new directory", dir)
	}

	for _, entry := range entries {
		removed := c.awaitsSuccessor(entry.Name())
		if !c.has(entry.Name(), hostFile) || c.has(entry.Name(), replacedFile) && !removed {
			continue
		}

		switch h, err := c.readHost(entry.Name()); {
		case err != nil:
			return c, err
		case removed:
			c.removed = append(c.removed, h)
		default:
			c.hosts = append(c.hosts, h)
		}
	}

	if len(c.schedulers()) == 0 {
		return c, notMet("%s has no folder of a host with a scheduler: copy /etc/flotilla of each host back to %s",
			dir, c.path("HOST"))
	}
	c.readPort(authority.Scheduler, key{"", "client-urls"}, key{"", "advertise-client-urls"})
	c.readPort(authority.Gateway, key{"server", "addr"}, key{"server", "advertise-addr"})
	return c, nil
}

func (c cluster) readHost(folder string) (host, error) {
	h := host{Backup: c.has(folder, backupFile), Standby: c.has(folder, standbyFile), SeparateRoles: !c.has(folder, serverconfig.File)}
	if err := textfile.ReadTOML(c.path(folder, hostFile), &h); err != nil {
		return h, command.Usage(err)
	}

	switch {
	case h.Name != folder:
		return h, notMet("%s is the folder of the host %s: rename it, or move it away", c.path(folder), h.Name)
	case !c.has(folder, servicesFile):
		return h, notMet("%s is incomplete, as after an interrupted flotilla init: delete what that run has written",
			c.path(folder))
	}
	return h, nil
}

// hostNamed returns a host without settings for a name that the cluster does not have.
func (c cluster) hostNamed(name string) host {
	if i := slices.IndexFunc(c.hosts, named(name)); i >= 0 {
		return c.hosts[i]
	}
	return host{Name: name}
}

func (c cluster) authority() authority.Dir { return authority.Dir(c.dir) }

func (c cluster) path(names ...string) string { return filepath.Join(c.dir, filepath.Join(names...)) }

func (c cluster) has(names ...string) bool {
	_, err := os.Lstat(c.path(names...))
	return err == nil
}

// schedulers returns the names of the hosts that run a scheduler.
func (c cluster) schedulers() (names []string) {
	for _, h := range c.hosts {
		if h.Scheduler {
			names = append(names, h.Name)
		}
	}
	return names
}

// clientSettings returns the client.toml of a client that works in a keyspace, or in none.
func (c cluster) clientSettings(keyspace string) clientdir.Settings {
	s := clientdir.Settings{Keyspace: keyspace}
	for _, name := range c.namesOf(authority.Gateway) {
		s.Gateways = append(s.Gateways, "https://"+name+":"+c.ports[authority.Gateway])
	}
	for _, name := range c.namesOf(authority.Scheduler) {
		s.Schedulers = append(s.Schedulers, name+":"+c.ports[authority.Scheduler])
	}
	return s
}

// namesOf returns the names under which clients reach the schedulers or the gateways.
func (c cluster) namesOf(role authority.Role) (names []string) {
	for _, h := range c.hosts {
		if slices.Contains(h.roles(), role) {
			names = append(names, h.Name)
		}
	}
	if len(names) > 0 && c.hosts[0].DNSName != "" {
		names = append(names, c.hosts[0].DNSName)
	}
	return names
}

// addClient writes a client folder. The last element of its name is the user.
func (c cluster) addClient(name, keyspace string) error {
	return c.addUser(name, authority.Client, keyspace)
}

func (c cluster) addUser(name string, role authority.Role, keyspace string) error {
	if err := c.authority().Add(name, role, nil, certificateLife); err != nil {
		return err
	}
	return c.writeSettings(name, c.clientSettings(keyspace))
}

// writeSettings writes the addresses in a client folder.
func (c cluster) writeSettings(name string, s clientdir.Settings) error {
	if err := clientdir.Write(c.path(name), s); err != nil {
		return err
	}
	return c.writeOtherSite(name)
}

// clientCertificate returns the certificate in the folder of a name, if it is that client's.
func (c cluster) clientCertificate(name string) (*x509.Certificate, error) {
	certificate, err := c.authority().Certificate(name)
	if err == nil && (certinfo.Of(certificate).Holder != name || certificate.Subject.CommonName != string(authority.Client)) {
		return nil, notMet("%s is not the folder of application %s: move it away", c.path(name), name)
	}
	return certificate, err
}

func usage(format string, args ...any) error  { return command.Usage(fmt.Errorf(format, args...)) }
func notMet(format string, args ...any) error { return command.NotMet(fmt.Sprintf(format, args...)) }
