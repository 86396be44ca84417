package member

import (
	"bytes"
	"cmp"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/network"
)

// CheckName validates the member's name.
func (c *Config) CheckName(bad *complaint.List) {
	wrong := wrongNewName(c.Name)
	if dirAt(c.DataDir).hasData() { // startEtcd checks whether the name is new
		wrong = wrongName(c.Name)
	}
	bad.When(wrong != "", "name", "%s", wrong)
}

// CheckMembers validates join and initial-cluster.
func (c *Config) CheckMembers(bad *complaint.List) {
	bad.When(!slices.Contains([]string{"new", "existing", "join"}, c.InitialClusterState), "initial-cluster-state", "%q is not new or existing", c.InitialClusterState)
	if c.Join != "" {
		bad.When(c.single(), "join", "needs peer-urls, at which the other members reach this one")
		for u := range strings.SplitSeq(c.Join, ",") {
			bad.When(c.WrongURL(u) != "", "join", "%s", c.WrongURL(u))
		}
	}
	if c.InitialCluster == "" || c.Join != "" {
		return
	}
	bad.Clash(c.PeerURLs == "", "peer-urls", []string{"initial-cluster"}, "must be set, because initial-cluster names members")
	hasData := dirAt(c.DataDir).hasData() // then it ignores the URLs
	members := make(map[string]string)    // URLs by name
	for entry := range strings.SplitSeq(c.InitialCluster, ",") {
		name, u, ok := strings.Cut(entry, "=")
		if !ok || name == "" {
			bad.Add("initial-cluster", "%q is not name=url", entry)
		} else if why := c.WrongURL(u); why != "" {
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

// CheckMovedMembers validates moved-members.
func (c *Config) CheckMovedMembers(bad *complaint.List) {
	switch moved, err := c.movedMembers(); {
	case err != nil:
		bad.Add("moved-members", "%v", err)
	case len(moved) == 0:
	case c.single() || moved[c.Name] != c.peerURL():
		bad.Clash(true, "moved-members", []string{"name", "advertise-peer-urls", "peer-urls"},
			"must list this member, %q, with its peer URL (advertise-peer-urls, else peer-urls); leave it out once the members have moved", c.Name)
	case c.Join == "" && c.RecoverClusterID == 0 && !dirAt(c.DataDir).hasData():
		bad.Add("moved-members", "data directory %s holds no data: give this member's directory, or start it with --join", c.DataDir)
	}
}

// elsewhere reports whether two URLs cannot lead to the same port. It resolves no names.
func elsewhere(a, b string) bool {
	hostA, portA, _ := net.SplitHostPort(HostOf(a))
	hostB, portB, _ := net.SplitHostPort(HostOf(b))
	ipA, ipB := net.ParseIP(hostA), net.ParseIP(hostB)
	return portA != portB || ipA != nil && ipB != nil && !ipA.Equal(ipB)
}

// CheckEtcd runs etcd's own validation on the URLs of the members.
func (c Config) CheckEtcd(bad *complaint.List, clientURL string) {
	c.TickInterval, c.ElectionInterval = 0, 0 // they are validated together with the lease
	if c.Join != "" {
		c.InitialCluster = ""
	}
	cfg, err := etcdConfig(&c, c.DataDir, clientURL, slog.New(slog.DiscardHandler))
	if err == nil {
		err = cfg.Validate()
	}
	if err != nil {
		bad.Add("peer-urls", "%v; other members dial advertise-peer-urls", err)
	}
}

// CheckPeerFiles rejects files that package security reads but etcd, which connects the members, cannot.
func (c *Config) CheckPeerFiles(bad *complaint.List) {
	if c.single() || !c.Security.Enabled() {
		return
	}
	for _, f := range [][2]string{{"ca-path", c.Security.CAPath}, {"cert-path", c.Security.CertPath}, {"key-path", c.Security.KeyPath}} {
		text, err := os.ReadFile(f[1])
		bad.When(err == nil && bytes.HasPrefix(text, []byte("\xef\xbb\xbf-----BEGIN")), "security."+f[0],
			"%s begins with a byte order mark, which etcd does not read: with peer-urls save the file without it", f[1])
	}
}

// plainName matches the names that need no quoting in a shell, and are no flag or special path.
// It does not limit the length, because a counted repetition of these classes takes 10 MB to
// compile, at the start of every command.
var plainName = regexp.MustCompile(`^[\pL\pN_][\pL\pM\pN_.:/@+-]*$`)

// wrongNewName returns why a member cannot take a name, empty if it can.
func wrongNewName(name string) string {
	if wrongName(name) == "" && (!plainName.MatchString(name) || utf8.RuneCountInString(name) > 255) {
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

// WrongURL returns why a URL is invalid, empty if it is valid.
func (c *Config) WrongURL(text string) string {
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
