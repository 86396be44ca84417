package finding

import (
	"time"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/load"
)

// State is a cluster as its leading scheduler knows it.
type State struct {
	View         *cluster.View
	Bootstrapped bool
	Health       *health.Report
	Backups      health.Backups
	BackupChecks []admin.BackupCheck // the newest first
	Loads        *load.Loads
	Members      []Member // the schedulers that vote; empty before the first probe
	Links        []Link   // broken ones, as processes have reported them
	Keyspaces    []Keyspace
	Expiring     []Expiring // as gateways and users have shown them, in no order
	Drains       []Drain
	Pauses       []string         // as transfer.Pauses returns them
	SafePoint    *SafePoint       // nil unless it lags, as Lags decides
	Holds        []safepoint.Hold // some may have expired
	Survives     []admin.Survival // failures of stores
	Unsecured    []uint64         // the stores that cannot enforce rights, while those are on

	Configs []Config
	Stored  clusterconfig.Values // by flotilla config set
	History clusterconfig.Values // the longest that a scheduler's configuration asks for

	// LeaderAhead is how far the leader's clock, and so View.Now, is ahead of the cluster's time. It is
	// 0 while the two agree.
	LeaderAhead     time.Duration
	TimestampsAhead time.Duration // of the cluster's time

	Gateways  []Gateway // sorted by name
	Users     []User    // sorted by name
	TokensOff bool      // the gateways accept no tokens

	EtcdKeyspaces []EtcdKeyspace
	ReachedLimits []ReachedLimit // in the order of their gateways

	Standby  admin.Standby // the zero value while the role is unknown
	Promoted time.Time     // the last promotion; zero if there was none

	RekeyedAtSource []string // the users who need a new folder of this standby
	RevokedOnlyHere []string // the credentials that a paired standby rejects, and its source may accept

	CatalogUnknown bool // the cluster has used keyspaces or rights, and the scheduler does not know them
	CatalogLost    bool // no running store knows them either
}

// clusterTime returns the time with which timestamps can be compared.
func (s *State) clusterTime() time.Time { return s.View.Now.Add(-s.LeaderAhead) }

// Member is the result of the last probe of a scheduler.
type Member struct {
	Name   string
	Host   string
	Leads  bool
	Up     bool
	Vitals extpb.Vitals

	Leaderless bool // it responds, but knows no leader, and so is not up

	// Asked and Answered are by the leader's clock. The member has read its own in between.
	Asked, Answered time.Time
}

// Drain describes a store that is being removed.
type Drain struct {
	Store    uint64
	Left     int  // replicas
	Moving   bool // some replica is on its way, or waits for its turn in a plan
	Paused   bool // it is part of a plan that an administrator has paused
	WaitsFor string
}

// SafePoint describes how far garbage collection has come.
type SafePoint struct {
	At       time.Time
	Blocker  *safepoint.Blocker // nil if none is known
	Manual   bool               // rounds run only on request
	Interval time.Duration      // between two rounds
}

// Lags reports whether a safe point is so old that versions stay twice as long as they should.
func Lags(now, safePoint time.Time, life, interval time.Duration) bool {
	return now.Sub(safePoint)-life-interval > life
}
