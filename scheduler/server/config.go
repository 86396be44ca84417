package server

import (
	"time"

	"github.com/flotillakv/flotilla/logging"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/security"
)

// Config holds the settings of a member. A key has PD's name if PD has one of the same meaning.
type Config struct {
	// OnlyOnHost is the name or address of the machine that this configuration is for. The
	// command rejects the configuration on any other machine.
	OnlyOnHost string `toml:"only-on-host"`
	// ClusterName is the name by which people tell this cluster from others. flotilla status, the
	// console and the questions of commands show it. Give all members the same value.
	ClusterName string `toml:"cluster-name"`
	// Name is the name of this member. It must be unique among the schedulers of a cluster.
	Name string `toml:"name"`
	// Zone is the zone of this member, like the label zone of a store. Among members of equal
	// priority, replication.leader-zones decides by it which one leads.
	Zone string `toml:"zone"`

	// DataDir is the data directory, which only this member may use. A member that has lost its
	// directory must be replaced.
	DataDir string `toml:"data-dir"`

	// RecoverClusterID is the id of a cluster whose schedulers are lost. A scheduler with a new
	// data directory then takes over that cluster. Ids and timestamps continue above all that can
	// have been allocated, and heartbeats restore the stores and regions. It has no effect on a
	// directory that already belongs to the cluster.
	RecoverClusterID uint64 `toml:"recover-cluster-id"`

	// ClientURLs is the URL on which the member listens for clients and stores. Only one URL is
	// allowed. Port 0 picks a free port.
	ClientURLs string `toml:"client-urls"`

	// AdvertiseClientURLs is the URL to which clients and stores connect. Empty means client-urls.
	// If it is unreachable, Flotilla's own clients keep using the address that they were given.
	AdvertiseClientURLs string `toml:"advertise-client-urls"`

	// PeerURLs is the URL on which the member listens for the other schedulers. Empty means that
	// there are no others, and no port is opened.
	PeerURLs string `toml:"peer-urls"`
	// AdvertisePeerURLs is the URL to which the other schedulers connect. Empty means peer-urls.
	AdvertisePeerURLs string `toml:"advertise-peer-urls"`

	// InitialCluster lists all members of a new cluster as name=peer-url, separated by commas.
	// Empty means this member alone. It is ignored once the member has data. A member without data
	// joins the cluster of the others if that exists and has removed it. With the section
	// new-cluster, all members must run to create the cluster; without it, a majority is enough.
	InitialCluster string `toml:"initial-cluster"`
	// InitialClusterState is "new" for a member that creates a cluster together with the others in
	// initial-cluster, or "existing" for one that a running cluster has already added. To add a
	// member, it is easier to use the key join.
	InitialClusterState string `toml:"initial-cluster-state"`
	// InitialClusterToken is a text that all members of a new cluster share. As in etcd, it keeps
	// apart clusters that are created with the same initial-cluster.
	InitialClusterToken string `toml:"initial-cluster-token"`

	// Join lists client URLs of a running cluster, separated by commas. A member without data asks
	// them to add it, and ignores initial-cluster. It is ignored once the member has data.
	Join string `toml:"join"`

	// MovedMembers lists the new addresses of the members as name=peer-url, separated by commas. It
	// is needed when they all move at once. It is ignored once the cluster has recorded this
	// member's peer URL.
	MovedMembers string `toml:"moved-members"`

	// StatusAddr is the address of the status port, which serves metrics, health checks, profiles
	// and the HTTP API. Empty disables the port. PD serves all of these on its client port.
	StatusAddr string `toml:"status-addr"`

	// Insecure allows the member to listen without TLS on addresses that other machines can reach.
	Insecure bool `toml:"insecure"`

	// Lease is the leader's lease in seconds: how long a leader that has stopped responding remains
	// the leader.
	Lease int64 `toml:"lease"`

	// TickInterval is the heartbeat interval of the embedded etcd. 0 means 200ms, or 100ms if
	// election-interval is set, or 10ms for a member without peer-urls.
	TickInterval quantity.Duration `toml:"tick-interval"`
	// ElectionInterval is the election timeout of the embedded etcd. 0 means one second, or ten
	// times tick-interval if that is set. For a member without peer-urls it means five times tick-interval.
	ElectionInterval quantity.Duration `toml:"election-interval"`

	// TSOSaveInterval is how far ahead of the clock the leader reserves timestamps on disk. After a
	// crash, the next leader waits until that time has come.
	TSOSaveInterval quantity.Duration `toml:"tso-save-interval"`

	// QuotaBackendBytes limits the size of the embedded etcd's database.
	QuotaBackendBytes quantity.Size `toml:"quota-backend-bytes"`

	NewCluster  NewClusterConfig     `toml:"new-cluster"`
	Replication settings.Replication `toml:"replication"`
	Schedule    settings.Schedule    `toml:"schedule"`
	GC          GCConfig             `toml:"gc"`
	Console     ConsoleConfig        `toml:"console"`
	Log         logging.Config       `toml:"log"`
	Security    security.TLS         `toml:"security"`
}

// NewClusterConfig holds the state with which a cluster is created. It never changes an existing or
// a recovered cluster. Give all members the same values.
type NewClusterConfig struct {
	// Kind is the kind of data of a new cluster: "transactional" or "raw". Empty means that the
	// first write decides: transactional, unless that write is a raw client's.
	Kind string `toml:"kind"`

	// Permissions creates the cluster with permissions on. It needs TLS with cert-admin-cn,
	// cert-peer-cn and cert-scheduler-cn. With those settings, flotilla scheduler takes it for true
	// unless it is set. To change an existing cluster, use flotilla access.
	Permissions bool `toml:"permissions"`

	// BackupUsers lists the users who have the permission to back up when the cluster is created.
	BackupUsers []string `toml:"backup-users"`
}

// ConsoleConfig configures the web console.
type ConsoleConfig struct {
	// BrowseKeys lets administrators read keys and values through the console and the HTTP API.
	BrowseKeys bool `toml:"browse-keys"`
}

// GCConfig configures the collection of old versions in a transactional cluster.
type GCConfig struct {
	// Enable makes the scheduler run garbage collection periodically. Without it, the GC safe point
	// moves only when a client or an administrator moves it.
	Enable bool `toml:"enable"`

	// LifeTime is how long a version stays readable after it was overwritten or deleted. It limits
	// how long a transaction can read, unless a barrier holds the GC safe point back. If the
	// schedulers differ and no value is stored, the longest applies.
	LifeTime quantity.Duration `toml:"life-time"`

	// RunInterval is the time between two rounds of garbage collection.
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

// MaxMembers is the largest number of members.
const MaxMembers = member.MaxMembers

// MaxLease is the longest Config.Lease, in seconds.
const MaxLease = 60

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
		NewCluster:          NewClusterConfig{BackupUsers: []string{}},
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

// member returns the keys that concern the etcd member.
func (c *Config) member() *member.Config {
	return &member.Config{
		Name: c.Name, DataDir: c.DataDir, PeerURLs: c.PeerURLs, AdvertisePeerURLs: c.AdvertisePeerURLs,
		InitialCluster: c.InitialCluster, InitialClusterState: c.InitialClusterState, InitialClusterToken: c.InitialClusterToken,
		Join: c.Join, MovedMembers: c.MovedMembers, RecoverClusterID: c.RecoverClusterID,
		TickInterval: c.TickInterval.Std(), ElectionInterval: c.ElectionInterval.Std(), QuotaBackendBytes: int64(c.QuotaBackendBytes),
		Security: &c.Security, NewCluster: c.NewCluster.text(),
	}
}

// single reports whether this member has no peer port, and so is the only one.
func (c *Config) single() bool { return c.PeerURLs == "" }

func (c *Config) leaseTime() time.Duration { return time.Duration(c.Lease) * time.Second }
