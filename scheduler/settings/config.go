package settings

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/quantity"
)

// Config holds the keys that can be changed while the cluster runs. A key has PD's name and unit if
// PD has one of the same meaning.
type Config struct {
	Replication Replication `toml:"replication"`
	Schedule    Schedule    `toml:"schedule"`
}

// Replication says how data is replicated.
type Replication struct {
	// MaxReplicas is the number of replicas of every region. A new cluster creates its first region
	// when that many stores have registered.
	MaxReplicas uint64 `toml:"max-replicas"`

	// LocationLabels are the names of the store labels over which the replicas of a region are
	// spread, the widest first: for example zone, rack, host.
	LocationLabels []string `toml:"location-labels"`

	// IsolationLevel is one of replication.location-labels, such as zone. The scheduler never adds a
	// replica where the region already has one at that level, even if the region then stays short of
	// a replica. Empty means that replicas are spread as far as possible.
	IsolationLevel string `toml:"isolation-level"`

	// LeaderZones lists the zones that should have the leaders, the most preferred first. The zone of
	// a store is its label zone, and that of a scheduler is its key zone. Empty means that leaders
	// are spread over all stores.
	LeaderZones []string `toml:"leader-zones"`
}

// Schedule configures automatic scheduling.
type Schedule struct {
	// EnableReplicaChecker enables repair. The scheduler adds missing replicas, removes extra ones,
	// and replaces replicas that are damaged, down for too long, or on a store that is being
	// removed. Without it the scheduler neither balances nor merges, because both rely on repair to
	// clean up.
	EnableReplicaChecker bool `toml:"enable-replica-checker"`

	// MaxStoreDownTime is how long a store may be down before its replicas are replaced on other
	// stores.
	MaxStoreDownTime quantity.Duration `toml:"max-store-down-time"`

	// PatrolRegionInterval is how often the replica checker takes the next 128 regions.
	PatrolRegionInterval quantity.Duration `toml:"patrol-region-interval"`

	// ReplicaScheduleLimit is the number of operators that may repair regions at the same time. 0
	// stops repairs.
	ReplicaScheduleLimit uint64 `toml:"replica-schedule-limit"`
	// LeaderScheduleLimit is the number of operators that may move leaders at the same time. 0
	// stops these moves.
	LeaderScheduleLimit uint64 `toml:"leader-schedule-limit"`
	// RegionScheduleLimit is the number of operators that may move replicas at the same time to
	// balance the sizes of stores. 0 stops these moves.
	RegionScheduleLimit uint64 `toml:"region-schedule-limit"`
	// HotRegionScheduleLimit is the number of operators that may move hot regions at the same time.
	// 0 stops these moves.
	HotRegionScheduleLimit uint64 `toml:"hot-region-schedule-limit"`
	// MergeScheduleLimit is the number of operators that may merge small regions at the same time.
	// 0 stops merging.
	MergeScheduleLimit uint64 `toml:"merge-schedule-limit"`

	// MaxSnapshotCount is the number of replicas that may be copied to one store at the same time.
	// Repairs may copy as many again. A number that flotilla transfers limit has set replaces it.
	MaxSnapshotCount uint64 `toml:"max-snapshot-count"`

	// MaxMergeRegionSize is the size in MiB up to which a region is merged into a neighbour. The
	// region must also be within schedule.max-merge-region-keys.
	MaxMergeRegionSize uint64 `toml:"max-merge-region-size"`
	// MaxMergeRegionKeys is the number of keys up to which a region is merged into a neighbour. The
	// region must also be within schedule.max-merge-region-size.
	MaxMergeRegionKeys uint64 `toml:"max-merge-region-keys"`
	// SplitMergeInterval is how long after a split a region is not merged.
	SplitMergeInterval quantity.Duration `toml:"split-merge-interval"`

	// RegionRestTime is how long balancing does not undo a move, and does not touch a region that
	// an administrator has placed.
	RegionRestTime quantity.Duration `toml:"region-rest-time"`
}

// Default returns the default configuration.
func Default() Config {
	return Config{
		Replication: Replication{MaxReplicas: 3, LocationLabels: []string{}, LeaderZones: []string{}},
		Schedule: Schedule{
			EnableReplicaChecker: true,
			MaxStoreDownTime:     30 * quantity.Minute,
			PatrolRegionInterval: 100 * quantity.Millisecond,
			ReplicaScheduleLimit: 64, LeaderScheduleLimit: 16, RegionScheduleLimit: 64, HotRegionScheduleLimit: 8, MergeScheduleLimit: 8,
			MaxSnapshotCount:   4,
			MaxMergeRegionSize: 54, MaxMergeRegionKeys: 540_000,
			SplitMergeInterval: 60 * quantity.Minute,
			RegionRestTime:     10 * quantity.Minute,
		},
	}
}

// The limits of the keys.
const (
	maxLocationLabels = 8
	maxLeaderZones    = 16
	maxOperators      = 4096
	maxInterval       = 365 * 24 * time.Hour
)

var labelKey = regexp.MustCompile(`^[-A-Za-z0-9_./$]+$`)

// Check adds a complaint for each invalid key. No key's limits depend on another key.
func (c Config) Check(bad *complaint.List) {
	s, labels := &c.Schedule, c.Replication.LocationLabels
	count := func(key string, n, least, most uint64) {
		bad.When(n < least || n > most, key, "%d is not between %d and %d", n, least, most)
	}
	span := func(key string, d quantity.Duration, least, most time.Duration) {
		bad.When(d.Std() < least || d.Std() > most, key, "%s is not between %s and %s", d, least, most)
	}
	count("replication.max-replicas", c.Replication.MaxReplicas, 1, 15)
	bad.When(len(labels) > maxLocationLabels, "replication.location-labels", "has more than %d keys", maxLocationLabels)
	for i, key := range labels[:min(len(labels), maxLocationLabels)] {
		bad.When(!labelKey.MatchString(key), "replication.location-labels", `%q is not the key of a label: write ["zone", "host"]`, key)
		bad.When(slices.ContainsFunc(labels[:i], func(k string) bool { return strings.EqualFold(k, key) }), "replication.location-labels", "names %q twice", key)
	}
	c.Replication.checkZones(bad)
	bad.When(s.MaxStoreDownTime < quantity.Second, "schedule.max-store-down-time", "%s is shorter than a second", s.MaxStoreDownTime)
	span("schedule.patrol-region-interval", s.PatrolRegionInterval, time.Millisecond, time.Minute)
	count("schedule.replica-schedule-limit", s.ReplicaScheduleLimit, 0, maxOperators)
	count("schedule.leader-schedule-limit", s.LeaderScheduleLimit, 0, maxOperators)
	count("schedule.region-schedule-limit", s.RegionScheduleLimit, 0, maxOperators)
	count("schedule.hot-region-schedule-limit", s.HotRegionScheduleLimit, 0, maxOperators)
	count("schedule.merge-schedule-limit", s.MergeScheduleLimit, 0, maxOperators)
	count("schedule.max-snapshot-count", s.MaxSnapshotCount, 1, maxOperators)
	count("schedule.max-merge-region-size", s.MaxMergeRegionSize, 0, 1<<20)
	count("schedule.max-merge-region-keys", s.MaxMergeRegionKeys, 0, 1<<40)
	span("schedule.split-merge-interval", s.SplitMergeInterval, 0, maxInterval)
	span("schedule.region-rest-time", s.RegionRestTime, 0, 24*time.Hour)
}

// NoBalancing turns off everything that moves or merges healthy regions.
func (s *Schedule) NoBalancing() {
	s.LeaderScheduleLimit, s.RegionScheduleLimit, s.HotRegionScheduleLimit, s.MergeScheduleLimit = 0, 0, 0, 0
}
