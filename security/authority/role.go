package authority

import (
	"crypto/x509/pkix"
	"fmt"
	"net"
	"regexp"
	"slices"

	"github.com/flotillakv/flotilla/security"
)

// Role is the common name of a certificate in a Dir.
type Role string

// The roles.
const (
	Scheduler Role = "scheduler"
	Store     Role = "store"
	Client    Role = "client"
	Admin     Role = "admin"
	Gateway   Role = "gateway"
)

// Roles lists them all.
var Roles = []Role{Scheduler, Store, Client, Admin, Gateway}

// Serves reports whether the holder of the role has ports.
func (r Role) Serves() bool { return r == Scheduler || r == Store || r == Gateway }

// Config returns the configuration of the process that holds the named certificate. It gives each
// role its rights.
func (d Dir) Config(name string) security.TLS {
	c := Files(d.join(name))
	c.SchedulerCN, c.PeerCN, c.AdminCN = []string{string(Scheduler)}, []string{string(Store)}, []string{string(Admin)}
	c.GatewayCN = []string{string(Gateway)}
	return c
}

// BadRequest is a name, role or host with which no certificate can be made.
type BadRequest struct{ Why string }

func (e *BadRequest) Error() string { return e.Why }

var (
	validName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$`)
	validHost = regexp.MustCompile(`^(\*\.)?[A-Za-z0-9_-]{1,63}(\.[A-Za-z0-9_-]{1,63})*$`)
	numeric   = regexp.MustCompile(`^[0-9.]+$`)
)

func checkName(name string) error {
	if !validName.MatchString(name) || name == authorityFile {
		return &BadRequest{fmt.Sprintf("%q cannot name a certificate: use up to 64 letters, digits, dots, hyphens and underscores, as in store-4", name)}
	}
	return nil
}

// request returns the request for a certificate, without its times. A server's certificate is
// also valid on the loopback interface, where the status ports are by default.
func request(name string, role Role, hosts []string) (Request, error) {
	r := Request{Subject: pkix.Name{CommonName: string(role), OrganizationalUnit: []string{name}}}
	switch {
	case !slices.Contains(Roles, role):
		return r, &BadRequest{fmt.Sprintf("role %q is not scheduler, store, client, admin or gateway", role)}
	case role.Serves():
		hosts = slices.Concat(hosts, []string{"localhost", "127.0.0.1", "::1"})
	case len(hosts) > 0:
		return r, &BadRequest{fmt.Sprintf("role %s has no ports: leave the hosts out", role)}
	}
	for _, host := range hosts {
		switch ip := net.ParseIP(host); {
		case ip.IsUnspecified():
			return r, &BadRequest{fmt.Sprintf("host %s cannot be dialled: give the addresses at which others reach the machine", host)}
		case ip == nil && (!validHost.MatchString(host) || numeric.MatchString(host)):
			return r, &BadRequest{fmt.Sprintf("host %q is no DNS name or IP address: give it without a scheme or port, as in kv1.example.com", host)}
		case !slices.Contains(r.Hosts, host):
			r.Hosts = append(r.Hosts, host)
		}
	}
	return r, checkName(name)
}
