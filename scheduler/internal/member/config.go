package member

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/security"
)

// Config holds the settings of the scheduler that concern its etcd member. server.Config describes
// them under the same names.
type Config struct {
	Name    string
	DataDir string

	PeerURLs          string
	AdvertisePeerURLs string

	InitialCluster      string
	InitialClusterState string
	InitialClusterToken string
	Join                string
	MovedMembers        string
	RecoverClusterID    uint64

	// NewCluster is the section new-cluster as a text to compare, or empty if it sets nothing.
	NewCluster string

	TickInterval      time.Duration
	ElectionInterval  time.Duration
	QuotaBackendBytes int64

	Security *security.TLS
}

// single reports whether this member has no peer port, and so is the only one.
func (c *Config) single() bool { return c.PeerURLs == "" }

// peerURL returns the URL at which the other members reach this one.
func (c *Config) peerURL() string {
	if c.single() {
		return alonePeerURL
	}
	return strings.TrimSuffix(cmp.Or(c.AdvertisePeerURLs, c.PeerURLs), "/")
}

// scheme returns the scheme of all URLs of members.
func (c *Config) scheme() string {
	if c.Security.Enabled() {
		return "https"
	}
	return "http"
}

// Timing returns etcd's heartbeat interval and election time-out, with the defaults applied.
func (c *Config) Timing() (tick, election time.Duration) {
	tick, election = c.TickInterval, c.ElectionInterval
	if tick == 0 && election == 0 && !c.single() {
		return 200 * time.Millisecond, time.Second // as between stores: heartbeats are much of an idle cluster's work
	}
	if tick == 0 {
		tick = 100 * time.Millisecond
		if c.single() {
			tick = 10 * time.Millisecond
		}
	}
	if election == 0 {
		election = 10 * tick
		if c.single() {
			election = 5 * tick
		}
	}
	return tick, election
}

// movedMembers returns the peer URLs of MovedMembers by name.
func (c *Config) movedMembers() (map[string]string, error) {
	moved := make(map[string]string)
	if c.MovedMembers == "" {
		return moved, nil
	}
	for entry := range strings.SplitSeq(c.MovedMembers, ",") {
		name, u, ok := strings.Cut(entry, "=")
		wrong := c.WrongURL(u)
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

// HostOf returns the host:port of a URL.
func HostOf(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return ""
	}
	return u.Host
}

// Authority returns the host and port of a URL, whose scheme is optional.
func Authority(url string) string {
	if _, rest, ok := strings.Cut(url, "://"); ok {
		url = rest
	}
	return strings.TrimSuffix(url, "/")
}
