package process

import (
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
)

// Certificates make a cluster use TLS on every port.
type Certificates struct {
	Scheduler, Store security.TLS
	Admin            security.TLS // with which the test calls the processes
}

// NewCertificates makes an authority in an empty directory, with one certificate for each role.
func NewCertificates(dir authority.Dir) (*Certificates, error) {
	of := func(role authority.Role) security.TLS { return dir.Config(string(role)) }
	if err := dir.Init(nil, 24*time.Hour); err != nil {
		return nil, err
	}
	return &Certificates{Scheduler: of(authority.Scheduler), Store: of(authority.Store), Admin: of(authority.Admin)}, nil
}

// scheme returns the scheme of the cluster's URLs.
func (o *ClusterOptions) scheme() string {
	if o.Certificates == nil {
		return "http"
	}
	return "https"
}

// securitySection returns that section of the configuration file for a command. It omits empty
// lists, which an older release may not know.
func (o *ClusterOptions) securitySection(command string) string {
	if o.Certificates == nil {
		return ""
	}
	c := o.Certificates.Scheduler
	if command == "store" {
		c = o.Certificates.Store
	}
	text := fmt.Sprintf("\n[security]\nca-path = %q\ncert-path = %q\nkey-path = %q\n", c.CAPath, c.CertPath, c.KeyPath)
	for key, names := range map[string][]string{"allowed": c.AllowedCN, "peer": c.PeerCN, "admin": c.AdminCN, "scheduler": c.SchedulerCN, "gateway": c.GatewayCN} {
		if len(names) > 0 {
			text += fmt.Sprintf("cert-%s-cn = [\"%s\"]\n", key, strings.Join(names, `", "`))
		}
	}
	return text
}

// Flags returns the flags with which a command of the binary reaches the cluster.
func (c *Cluster) Flags() []string {
	flags := []string{"--scheduler", c.Scheduler.Address}
	if c.TLS != nil {
		flags = append(flags, "--ca-path", c.TLS.CAPath, "--cert-path", c.TLS.CertPath, "--key-path", c.TLS.KeyPath)
	}
	return flags
}

// Admin returns a client of the scheduler's HTTP API, with an administrator's certificate if the
// cluster has TLS.
func (c *Cluster) Admin() *admin.Client {
	return admin.NewClient("http://"+c.Scheduler.Address, c.Scheduler.Do)
}

// Do sends a request to a port of the role. It uses TLS if the cluster does, whatever the scheme of
// the request is.
func (r *Role) Do(request *http.Request) (*http.Response, error) {
	if r.secure == nil {
		return http.DefaultClient.Do(request)
	}
	request = request.Clone(request.Context())
	request.URL.Scheme = "https"
	return r.secure.Do(request)
}
