package server

import (
	"cmp"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/logging"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/security"
)

// Config holds the settings of a member. A key has PD's name if PD has one of the same meaning.
type Config struct {
	// Name of this member, unique in the scheduler's cluster.
	Name string `toml:"name"`

	// DataDir belongs to this member alone. Losing it loses the member.
	DataDir string `toml:"data-dir"`

	// RecoverClusterID makes a new data directory replace the lost scheduler of that cluster. Ids
	// and timestamps continue above all that can have been allocated; heartbeats restore the stores
	// and regions. It has no effect on a directory that already belongs to the cluster.
	RecoverClusterID uint64 `toml:"recover-cluster-id"`

	// ClientURLs is where to listen, one URL. Port 0 picks a free one.
	ClientURLs string `toml:"client-urls"`

	// AdvertiseClientURLs is the URL that clients and stores dial. Flotilla's own keep their
	// configured address if only that one answers. Empty means ClientURLs.
	AdvertiseClientURLs string `toml:"advertise-client-urls"`

	// PeerURLs is where the other members reach this one. Empty means that there
	// are no others, and no port is opened.
	PeerURLs          string `toml:"peer-urls"`
	AdvertisePeerURLs string `toml:"advertise-peer-urls"`

	// InitialCluster lists all members of a new cluster as name=peer-url, comma
	// separated. Empty means this one alone. Ignored once the member has data.
	InitialCluster      string `toml:"initial-cluster"`
	InitialClusterState string `toml:"initial-cluster-state"`
	InitialClusterToken string `toml:"initial-cluster-token"`

	// Join lists client URLs of a running cluster, comma separated. A member without data asks
	// them to add it, and ignores InitialCluster. Ignored once the member has data.
	Join string `toml:"join"`

	// MovedMembers lists the members' new addresses as name=peer-url, comma separated. It is needed
	// when they all move at once. Ignored once the cluster has recorded this member's peer URL.
	MovedMembers string `toml:"moved-members"`

	// StatusAddr serves metrics, health and the HTTP API; empty switches it off.
	// PD has these on its client port.
	StatusAddr string `toml:"status-addr"`

	// Insecure allows plaintext on addresses that other machines reach.
	Insecure bool `toml:"insecure"`

	// Lease is how long an unresponsive leader stays leader, in seconds.
	Lease int64 `toml:"lease"`

	// TickInterval and ElectionInterval are etcd's heartbeat and election time. 0 means 100ms and
	// 1s, or 10ms and 50ms for a member without a peer port.
	TickInterval     quantity.Duration `toml:"tick-interval"`
	ElectionInterval quantity.Duration `toml:"election-interval"`

	// TSOSaveInterval is how far ahead timestamps are made durable. After a crash
	// timestamps may be this much ahead of the clock.
	TSOSaveInterval quantity.Duration `toml:"tso-save-interval"`

	// QuotaBackendBytes limits etcd's database.
	QuotaBackendBytes quantity.Size `toml:"quota-backend-bytes"`

	Replication settings.Replication `toml:"replication"`
	Schedule    settings.Schedule    `toml:"schedule"`
	GC          GCConfig             `toml:"gc"`
	Log         logging.Config       `toml:"log"`
	Security    security.TLS         `toml:"security"`
}

// GCConfig configures the collection of old versions in a transactional cluster.
type GCConfig struct {
	// Enable makes the scheduler run rounds by its own clock. Without it, the safe point moves only
	// when a client or an administrator moves it.
	Enable bool `toml:"enable"`

	// LifeTime is how long a version stays readable after it was replaced or deleted. It limits
	// how long a transaction can read, unless a barrier holds the safe point.
	LifeTime quantity.Duration `toml:"life-time"`

	// RunInterval is the time between two rounds.
	RunInterval quantity.Duration `toml:"run-interval"`
}

// SetLifeTime sets the life of versions, and shortens the interval to at most half of it.
func (c *GCConfig) SetLifeTime(life time.Duration) {
	c.LifeTime, c.RunInterval = quantity.Duration(life), min(c.RunInterval, quantity.Duration(life/2))
}

// The limits of GCConfig.LifeTime.
const (
	MinGCLifeTime = 100 * time.Millisecond
	MaxGCLifeTime = 10 * 365 * 24 * time.Hour
)

// DefaultConfig returns the configuration of a single member on the loopback interface.
func DefaultConfig() Config {
	return Config{
		Name:                "scheduler",
		DataDir:             "flotilla-scheduler",
		ClientURLs:          "http://127.0.0.1:2379",
		InitialClusterState: "new",
		InitialClusterToken: "flotilla",
		StatusAddr:          "127.0.0.1:2381",
		Lease:               3,
		TSOSaveInterval:     quantity.Duration(3 * time.Second),
		QuotaBackendBytes:   2 << 30,
		Replication:         settings.Default().Replication,
		Schedule:            settings.Default().Schedule,
		GC:                  GCConfig{Enable: true, LifeTime: quantity.Duration(3 * time.Hour), RunInterval: quantity.Duration(10 * time.Minute)},
		Log:                 logging.DefaultConfig(),
	}
}

// scheduling returns the keys that stored settings can override.
func (c *Config) scheduling() settings.Config {
	return settings.Config{Replication: c.Replication, Schedule: c.Schedule}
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

func (c *Config) timing() (tick, election time.Duration) {
	tick, election = time.Duration(c.TickInterval), time.Duration(c.ElectionInterval)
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

func (c *Config) leaseTime() time.Duration { return time.Duration(c.Lease) * time.Second }
