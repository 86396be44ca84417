package server

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/complaint"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/security"
)

// Validate checks all settings and changes nothing. Its error joins a complaint.Bad for each
// invalid value.
func (c *Config) Validate() error {
	bad := complaint.List{Of: "scheduler"}
	c.Security.Check(bad.Add)
	c.checkPeerFiles(&bad)
	c.checkIdentity(&bad)
	before := bad.Len()
	c.checkURLs(&bad)
	c.checkMembers(&bad)
	c.checkMovedMembers(&bad)
	if bad.Len() == before {
		c.checkEtcd(&bad)
	}
	c.checkTimes(&bad)
	c.scheduling().Check(&bad)
	c.checkSizes(&bad)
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
	security.Report(c.Security.CheckUse(time.Now(), c.certificateUse()), bad.Add)
	if bad.Len() > 0 {
		return bad.Err()
	}
	if err := dataDirAt(c.DataDir).examine(); !errors.Is(err, os.ErrPermission) {
		return err
	}
	return nil
}

func (c *Config) checkIdentity(bad *complaint.List) {
	wrong := wrongNewName(c.Name)
	if dataDirAt(c.DataDir).hasData() { // startEtcd checks whether the name is new
		wrong = wrongName(c.Name)
	}
	bad.When(wrong != "", "name", "%s", wrong)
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
		if why := c.wrongURL(u.text); why != "" {
			bad.Add(u.key, "%s", why)
		} else if u.listens {
			c.checkBinding(bad, u.key, hostOf(u.text))
		} else if strings.HasPrefix(hostOf(u.text), ":") && !(u.key == "advertise-peer-urls" && c.single()) { // a single member ignores it
			bad.Add(u.key, "%q names no host that others can dial", u.text)
		}
	}
	if host := hostOf(c.ClientURLs); c.AdvertiseClientURLs == "" && host != "" && network.IsWildcard(host) {
		bad.Clash(true, "advertise-client-urls", []string{"client-urls"}, "must be set, because clients cannot dial %s", host)
	}
	switch {
	case c.StatusAddr == "":
	case !network.IsAddr(c.StatusAddr):
		bad.Add("status-addr", "%q is not host:port", c.StatusAddr)
	default:
		c.checkBinding(bad, "status-addr", c.StatusAddr)
	}
	clients, peers := hostOf(c.ClientURLs), hostOf(c.PeerURLs)
	bad.Clash(network.SamePort(clients, peers), "peer-urls", []string{"client-urls"}, "%s is the port of client-urls (%s)", peers, clients)
	bad.Clash(network.SamePort(clients, c.StatusAddr), "status-addr", []string{"client-urls"}, "%s is the port of client-urls (%s)", c.StatusAddr, clients)
	bad.Clash(network.SamePort(peers, c.StatusAddr), "status-addr", []string{"peer-urls"}, "%s is the port of peer-urls (%s)", c.StatusAddr, peers)
}

func (c *Config) checkBinding(bad *complaint.List, key, addr string) {
	bad.When(security.CheckBinding(addr, c.Security.Enabled(), c.Insecure) != nil, key,
		"%s is reachable from other machines without TLS: set security.ca-path, cert-path and key-path, or insecure = true", addr)
}

func (c *Config) checkMembers(bad *complaint.List) {
	bad.When(!slices.Contains([]string{"new", "existing", "join"}, c.InitialClusterState), "initial-cluster-state", "%q is not new or existing", c.InitialClusterState)
	if c.Join != "" {
		bad.When(c.single(), "join", "needs peer-urls, at which the other members reach this one")
		for u := range strings.SplitSeq(c.Join, ",") {
			bad.When(c.wrongURL(u) != "", "join", "%s", c.wrongURL(u))
		}
	}
	if c.InitialCluster == "" || c.Join != "" {
		return
	}
	bad.Clash(c.PeerURLs == "", "peer-urls", []string{"initial-cluster"}, "must be set, because initial-cluster names members")
	hasData := dataDirAt(c.DataDir).hasData() // then it ignores the URLs
	members := make(map[string]string)        // URLs by name
	for entry := range strings.SplitSeq(c.InitialCluster, ",") {
		name, u, ok := strings.Cut(entry, "=")
		if !ok || name == "" {
			bad.Add("initial-cluster", "%q is not name=url", entry)
		} else if why := c.wrongURL(u); why != "" {
			bad.Add("initial-cluster", "%s", why)
		} else if why := wrongNewName(name); why != "" && !hasData && name != c.Name && c.InitialClusterState == "new" {
			bad.Add("initial-cluster", "%s", why)
		}
		for other, known := range members {
			bad.When(known == u && !hasData, "initial-cluster", "%s=%s,%s=%s are two members at one URL", other, known, name, u)
		}
		members[name] = u
	}
	bad.When(len(members) > MaxMembers && !hasData, "initial-cluster", "names %d members, and %d are allowed", len(members), MaxMembers)
	own, listed := members[c.Name]
	switch others := cmp.Or(c.AdvertisePeerURLs, c.PeerURLs); {
	case !listed:
		bad.Clash(true, "initial-cluster", []string{"name"}, "%q does not name this member, %q", c.InitialCluster, c.Name)
	case bad.Len() == 0 && !hasData && c.InitialClusterState == "new" && elsewhere(own, others):
		bad.Clash(true, "initial-cluster", []string{"advertise-peer-urls", "peer-urls"}, "%s=%s is this member, which the others reach at %s (advertise-peer-urls, else peer-urls)", c.Name, own, others)
	}
}

func (c *Config) checkMovedMembers(bad *complaint.List) {
	switch moved, err := c.movedMembers(); {
	case err != nil:
		bad.Add("moved-members", "%v", err)
	case len(moved) == 0:
	case c.single() || moved[c.Name] != c.peerURL():
		bad.Clash(true, "moved-members", []string{"name", "advertise-peer-urls", "peer-urls"},
			"must list this member, %q, with its peer URL (advertise-peer-urls, else peer-urls); leave it out once the members have moved", c.Name)
	case c.Join == "" && c.RecoverClusterID == 0 && !dataDirAt(c.DataDir).hasData():
		bad.Add("moved-members", "data directory %s holds no data: give this member's directory, or start it with --join", c.DataDir)
	}
}

// movedMembers returns the peer URLs of MovedMembers by name.
func (c *Config) movedMembers() (map[string]string, error) {
	moved := make(map[string]string)
	if c.MovedMembers == "" {
		return moved, nil
	}
	for entry := range strings.SplitSeq(c.MovedMembers, ",") {
		name, u, ok := strings.Cut(entry, "=")
		wrong := c.wrongURL(u)
		switch u = strings.TrimSuffix(u, "/"); {
		case !ok || name == "":
			return nil, fmt.Errorf("%q is not name=url", entry)
		case wrong != "":
			return nil, errors.New(wrong)
		case moved[name] != "":
			return nil, fmt.Errorf("names %q twice", name)
		case slices.Contains(slices.Collect(maps.Values(moved)), u):
			return nil, fmt.Errorf("has two members at one URL, %s", u)
		}
		moved[name] = u
	}
	return moved, nil
}

// elsewhere reports whether two URLs cannot lead to the same port. It resolves no names.
func elsewhere(a, b string) bool {
	hostA, portA, _ := net.SplitHostPort(hostOf(a))
	hostB, portB, _ := net.SplitHostPort(hostOf(b))
	ipA, ipB := net.ParseIP(hostA), net.ParseIP(hostB)
	return portA != portB || ipA != nil && ipB != nil && !ipA.Equal(ipB)
}

// checkEtcd runs etcd's own validation on the URLs of the members.
func (c Config) checkEtcd(bad *complaint.List) {
	c.TickInterval, c.ElectionInterval = 0, 0 // checkTimes validates them
	if c.Join != "" {
		c.InitialCluster = ""
	}
	cfg, err := etcdConfig(&c, c.DataDir, cmp.Or(c.AdvertiseClientURLs, c.ClientURLs), slog.New(slog.DiscardHandler))
	if err == nil {
		err = cfg.Validate()
	}
	if err != nil {
		bad.Add("peer-urls", "%v; other members dial advertise-peer-urls", err)
	}
}

func (c *Config) checkTimes(bad *complaint.List) {
	switch tick, election := c.timing(); {
	case tick < time.Millisecond || tick > time.Minute:
		bad.Add("tick-interval", "%s is not between 1ms and 1m", tick)
	case election < 5*tick || election > 50*time.Second:
		bad.Clash(true, "election-interval", []string{"tick-interval"}, "%s is not between five ticks (%s) and 50s", election, 5*tick)
	case c.Lease < 1 || c.Lease > 60:
		bad.Add("lease", "%d is not between 1 and 60 seconds", c.Lease)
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

// plainName matches the names that need no quoting in a shell, and are no flag or special path.
var plainName = regexp.MustCompile(`^[\pL\pN_][\pL\pM\pN_.:/@+-]{0,254}$`)

// wrongNewName returns why a member cannot take a name, empty if it can.
func wrongNewName(name string) string {
	if wrongName(name) == "" && !plainName.MatchString(name) {
		return fmt.Sprintf("%q is not a member's name: use up to 255 letters, digits and _-.:/@+, and begin with a letter or digit", name)
	}
	return wrongName(name)
}

// wrongName is like wrongNewName for a name that an earlier release may have accepted.
func wrongName(name string) string {
	if name == "" || strings.ContainsAny(name, "=, \t\n") {
		return fmt.Sprintf("%q must not be empty or contain '=', ',' or spaces", name)
	}
	return ""
}

// wrongURL returns why a URL is invalid, empty if it is valid.
func (c *Config) wrongURL(text string) string {
	u, err := url.Parse(text)
	scheme := c.scheme()
	switch {
	case strings.Contains(text, ","):
		return "more than one URL is not offered"
	case err != nil || u.Host == "" || (u.Path != "" && u.Path != "/") || u.RawQuery != "" || u.User != nil:
		return fmt.Sprintf("%q is not like %s://host:port", text, scheme)
	case u.Scheme != scheme:
		return fmt.Sprintf("%q must begin with %s://", text, scheme)
	case !network.IsAddr(u.Host):
		return fmt.Sprintf("%q is not host:port", u.Host)
	}
	return ""
}

// hostOf returns the host:port of a URL.
func hostOf(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	return u.Host
}
