package server

import (
	"cmp"
	"errors"
	"os"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

// Validate checks all settings and changes nothing. Its error joins a complaint.Bad for each
// invalid value.
func (c *Config) Validate() error {
	bad := complaint.List{Of: "scheduler"}
	c.Security.Internal().Check(bad.Add)
	c.member().CheckPeerFiles(&bad)
	c.checkIdentity(&bad)
	before := bad.Len()
	c.checkURLs(&bad)
	c.member().CheckMembers(&bad)
	c.member().CheckMovedMembers(&bad)
	if bad.Len() == before {
		c.member().CheckEtcd(&bad, cmp.Or(c.AdvertiseClientURLs, c.ClientURLs))
	}
	c.checkTimes(&bad)
	c.scheduling().Check(&bad)
	c.Replication.CheckIsolation(&bad)
	c.checkSizes(&bad)
	c.checkNewCluster(&bad)
	return bad.Err()
}

// CheckFiles returns the errors that a start on this machine would meet: a log file that cannot
// be created, an unusable data directory. It changes nothing. Files that this user may not read
// pass, because the scheduler may run as another user. A certificate that peers would reject is
// an error here, although a scheduler starts with it and reloads it later.
func (c *Config) CheckFiles() error {
	bad := complaint.List{Of: "scheduler"}
	if err := c.Log.File.CheckPlace(); err != nil {
		bad.Add("log.file.filename", "%v", err)
	}
	security.Report(c.Security.Internal().CheckUse(time.Now(), c.certificateUse()), bad.Add)
	if bad.Len() > 0 {
		return bad.Err()
	}
	if err := member.CheckDir(c.DataDir); !errors.Is(err, os.ErrPermission) {
		return err
	}
	return nil
}

func (c *Config) checkIdentity(bad *complaint.List) {
	c.member().CheckName(bad)
	if err := clusterconfig.ClusterName.Check(c.ClusterName); err != nil {
		bad.Add("cluster-name", "%.80q is %v", c.ClusterName, err)
	}
	if c.Zone != "" {
		settings.CheckZone(bad, "zone", c.Zone)
	}
	bad.When(c.DataDir == "", "data-dir", "must not be empty")
	c.Log.Check(bad.Add)
}

func (c *Config) checkURLs(bad *complaint.List) {
	for _, u := range []struct {
		key, text string
		listens   bool
	}{
		{"client-urls", c.ClientURLs, true}, {"advertise-client-urls", c.AdvertiseClientURLs, false},
		{"peer-urls", c.PeerURLs, true}, {"advertise-peer-urls", c.AdvertisePeerURLs, false},
	} {
		if u.text == "" && u.key != "client-urls" {
			continue
		}
		if why := c.member().WrongURL(u.text); why != "" {
			bad.Add(u.key, "%s", why)
		} else if u.listens {
			c.checkBinding(bad, u.key, member.HostOf(u.text))
		} else if strings.HasPrefix(member.HostOf(u.text), ":") && !(u.key == "advertise-peer-urls" && c.single()) { // a single member ignores it
			bad.Add(u.key, "%q names no host that others can dial", u.text)
		}
	}
	if host := member.HostOf(c.ClientURLs); c.AdvertiseClientURLs == "" && host != "" && network.IsWildcard(host) {
		bad.Clash(true, "advertise-client-urls", []string{"client-urls"}, "must be set, because clients cannot dial %s", host)
	}
	switch {
	case c.StatusAddr == "":
	case !network.IsAddr(c.StatusAddr):
		bad.Add("status-addr", "%q is not host:port", c.StatusAddr)
	default:
		c.checkBinding(bad, "status-addr", c.StatusAddr)
	}
	clients, peers := member.HostOf(c.ClientURLs), member.HostOf(c.PeerURLs)
	bad.Clash(network.SamePort(clients, peers), "peer-urls", []string{"client-urls"}, "%s is the port of client-urls (%s)", peers, clients)
	bad.Clash(network.SamePort(clients, c.StatusAddr), "status-addr", []string{"client-urls"}, "%s is the port of client-urls (%s)", c.StatusAddr, clients)
	bad.Clash(network.SamePort(peers, c.StatusAddr), "status-addr", []string{"peer-urls"}, "%s is the port of peer-urls (%s)", c.StatusAddr, peers)
}

func (c *Config) checkBinding(bad *complaint.List, key, addr string) {
	bad.When(guard.CheckBinding(addr, c.Security.Enabled(), c.Insecure) != nil, key,
		"%s is reachable from other machines without TLS: set security.ca-path, cert-path and key-path, or insecure = true", addr)
}

func (c *Config) checkTimes(bad *complaint.List) {
	switch tick, election := c.member().Timing(); {
	case tick < time.Millisecond || tick > time.Minute:
		bad.Add("tick-interval", "%s is not between 1ms and 1m", tick)
	case election < 5*tick || election > 50*time.Second:
		bad.Clash(true, "election-interval", []string{"tick-interval"}, "%s is not between five ticks (%s) and 50s", election, 5*tick)
	case c.Lease < 1 || c.Lease > MaxLease:
		bad.Add("lease", "%d is not between 1 and %d seconds", c.Lease, MaxLease)
	case c.leaseTime() < 3*election/2:
		bad.Clash(true, "lease", []string{"election-interval", "tick-interval"}, "%s is shorter than one and a half election-interval (%s)", c.leaseTime(), election)
	}
	bad.When(c.TSOSaveInterval < quantity.Duration(100*time.Millisecond) || c.TSOSaveInterval > quantity.Duration(time.Minute), "tso-save-interval",
		"%s is not between 100ms and 1m", time.Duration(c.TSOSaveInterval))
	life, interval := time.Duration(c.GC.LifeTime), time.Duration(c.GC.RunInterval)
	bad.When(life < MinGCLifeTime || life > MaxGCLifeTime, "gc.life-time", "%s is not between 100ms and 87600h", life)
	bad.When(interval < 10*time.Millisecond || interval > 7*24*time.Hour, "gc.run-interval", "%s is not between 10ms and 168h", interval)
}

func (c *Config) checkSizes(bad *complaint.List) {
	bad.When(c.QuotaBackendBytes < 16<<20 || c.QuotaBackendBytes > 64<<30, "quota-backend-bytes", "%v is not between 16MiB and 64GiB", c.QuotaBackendBytes)
}
