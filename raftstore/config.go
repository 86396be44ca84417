package raftstore

import (
	"runtime"

	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// Config holds the settings of a store. Time-outs are counted in ticks, so that
// TickInterval scales them all.
//
// Config is the section [raftstore] of a store's file. A field with a key tag is set from another
// section, where TiKV has that setting. A field without either name is not configurable.
type Config struct {
	// TickInterval is the unit of all time-outs. A shorter one detects a lost leader sooner
	// and costs more heartbeats.
	TickInterval quantity.Duration `toml:"raft-base-tick-interval"`
	// HeartbeatTicks is the interval of a leader's heartbeats.
	HeartbeatTicks int `toml:"raft-heartbeat-ticks"`
	// ElectionTicks and ElectionTicksMax bound how long a follower waits for its leader before
	// it starts an election. Low values cause needless elections on a busy machine.
	ElectionTicks    int `toml:"raft-min-election-timeout-ticks"`
	ElectionTicksMax int `toml:"raft-max-election-timeout-ticks"`
	// Lease is how long after a confirmed heartbeat a leader answers reads alone.
	// It must end before another leader can exist: see Validate. 0 turns it off, and
	// every read then asks a quorum.
	Lease quantity.Duration `toml:"raft-store-max-leader-lease"`

	// EntryMaxBytes is the largest single write; a larger one is refused.
	EntryMaxBytes quantity.Size `toml:"raft-entry-max-size"`
	// EntryMaxOps is the largest number of operations in a single write.
	EntryMaxOps int `toml:"-"`
	// KeyMaxBytes is the longest key. It must be the same on all stores, and within
	// the limits of their engines.
	KeyMaxBytes int `toml:"-"`

	// PeerPendingWrites and PeerPendingBytes bound the writes that wait in one
	// region; StorePendingWrites and StorePendingBytes those of the whole store.
	// Beyond them the answer is "server is busy".
	PeerPendingWrites  int           `toml:"peer-pending-writes"`
	PeerPendingBytes   quantity.Size `toml:"peer-pending-size"`
	StorePendingWrites int           `toml:"store-pending-writes"`
	StorePendingBytes  quantity.Size `toml:"store-pending-size"`
	// PeerPendingReads bounds the reads of one region that wait for a quorum.
	PeerPendingReads int `toml:"-"`
	// PeerPendingMessages bounds the Raft messages that wait for one peer. More are
	// dropped; Raft repeats them.
	PeerPendingMessages int `toml:"-"`
	// StorePendingMessageBytes bounds the entries of all regions that wait in mailboxes, for
	// the log's disk or for the engine. Messages whose entries exceed it are dropped.
	StorePendingMessageBytes int64 `toml:"-"`

	// RaftWorkers and ApplyWorkers are how many loops share the regions. 0 chooses
	// by the number of processors.
	RaftWorkers  int `toml:"store-pool-size"`
	ApplyWorkers int `toml:"apply-pool-size"`

	// RegionHeartbeatInterval and StoreHeartbeatInterval are the intervals of reports to the
	// scheduler. Changes are reported at once.
	RegionHeartbeatInterval quantity.Duration `toml:"pd-heartbeat-tick-interval"`
	StoreHeartbeatInterval  quantity.Duration `toml:"pd-store-heartbeat-tick-interval"`
	// DownPeerAfter is the silence after which a replica is reported as down.
	DownPeerAfter quantity.Duration `toml:"max-peer-down-duration"`
	// StalePeerAfter is the silence after which a replica asks whether it still belongs to its
	// region. A shorter time frees the space of removed replicas sooner.
	StalePeerAfter quantity.Duration `toml:"stale-peer-after"`

	// HibernateAfter is the idle time after which a region hibernates: it gets no ticks and
	// sends no messages until a request wakes it. 0 turns hibernation off.
	HibernateAfter quantity.Duration `toml:"hibernate-after"`
	// SleepHeartbeatInterval replaces RegionHeartbeatInterval for a hibernating region.
	SleepHeartbeatInterval quantity.Duration `toml:"hibernated-heartbeat-interval"`

	// SplitCheckInterval is how often a leader checks whether its region may have grown too large.
	SplitCheckInterval quantity.Duration `toml:"split-region-check-tick-interval"`

	// DiskReserve is how much space is kept free on the disk: with less, writes are
	// refused. 0 turns the guard off.
	DiskReserve int64 `toml:"-" key:"storage.reserve-space"`

	// ConsistencyCheckCycle is the time in which the replicas of every region are compared
	// once. 0 turns periodic checks off. TiKV's consistency-check-interval has another
	// meaning: the time between two checks of a store.
	ConsistencyCheckCycle quantity.Duration `toml:"consistency-check-cycle"`
	// ConsistencyCheckBytes limits the bytes per second that a store reads for these checks.
	ConsistencyCheckBytes quantity.Size `toml:"consistency-check-max-bytes-per-sec"`

	// LogGCInterval is how often a region checks whether it can compact its log. LogGCEntries
	// is the number of entries that are worth a compaction.
	LogGCInterval quantity.Duration `toml:"raft-log-gc-tick-interval"`
	LogGCEntries  uint64            `toml:"raft-log-gc-threshold"`
	// LogGCMaxEntries and LogGCMaxBytes bound the log that a region keeps for a
	// replica that is behind. One that is further behind needs a snapshot.
	LogGCMaxEntries uint64        `toml:"raft-log-gc-count-limit"`
	LogGCMaxBytes   quantity.Size `toml:"raft-log-gc-size-limit"`
	// LogFlushBytes is the size of the log at which the store flushes an engine that has not
	// flushed for LogFlushAfter. Otherwise a store with few writes would never free log space.
	LogFlushBytes quantity.Size     `toml:"raft-log-flush-size"`
	LogFlushAfter quantity.Duration `toml:"raft-log-flush-interval"`

	// A region that holds RegionMaxBytes or RegionMaxKeys is split into parts of about
	// RegionSplitBytes or RegionSplitKeys, whichever comes first, at SplitBatchKeys
	// keys at a time. Larger regions are fewer, and take longer to move.
	RegionSplitBytes uint64 `toml:"-" key:"coprocessor.region-split-size"`
	RegionMaxBytes   uint64 `toml:"-" key:"coprocessor.region-max-size"`
	RegionSplitKeys  uint64 `toml:"-" key:"coprocessor.region-split-keys"`
	RegionMaxKeys    uint64 `toml:"-" key:"coprocessor.region-max-keys"`
	SplitBatchKeys   int    `toml:"-" key:"coprocessor.batch-split-limit"`
	// LoadSplitReads and LoadSplitWrites are the requests per second, measured over
	// LoadSplitWindow, at which a region is split by load. 0 turns such splits off.
	LoadSplitReads  int               `toml:"-" key:"split.qps-threshold"`
	LoadSplitWrites int               `toml:"-" key:"split.write-qps-threshold"`
	LoadSplitWindow quantity.Duration `toml:"-"`
}

// DefaultConfig returns the default settings.
func DefaultConfig() Config {
	return Config{
		TickInterval:        100 * quantity.Millisecond,
		HeartbeatTicks:      2,
		ElectionTicks:       10,
		ElectionTicksMax:    20,
		Lease:               700 * quantity.Millisecond,
		EntryMaxBytes:       8 << 20,
		EntryMaxOps:         16 << 10,
		KeyMaxBytes:         10 << 10,
		PeerPendingWrites:   16 << 10,
		PeerPendingBytes:    64 << 20,
		StorePendingWrites:  64 << 10,
		StorePendingBytes:   256 << 20,
		PeerPendingReads:    64 << 10,
		PeerPendingMessages: 4096,

		StorePendingMessageBytes: 256 << 20,

		RegionHeartbeatInterval: 10 * quantity.Second,
		StoreHeartbeatInterval:  10 * quantity.Second,
		DownPeerAfter:           5 * quantity.Minute,
		StalePeerAfter:          quantity.Minute,
		HibernateAfter:          5 * quantity.Second,
		DiskReserve:             512 << 20,
		SleepHeartbeatInterval:  5 * quantity.Minute,
		LogGCInterval:           3 * quantity.Second,

		ConsistencyCheckCycle: 24 * quantity.Hour,
		ConsistencyCheckBytes: 16 << 20,

		LogGCEntries:       256,
		LogGCMaxEntries:    192 << 10,
		LogGCMaxBytes:      192 << 20,
		LogFlushBytes:      256 << 20,
		LogFlushAfter:      30 * quantity.Second,
		RegionSplitBytes:   256 << 20,
		RegionMaxBytes:     384 << 20,
		RegionSplitKeys:    2_560_000,
		RegionMaxKeys:      3_840_000,
		SplitBatchKeys:     10,
		SplitCheckInterval: 10 * quantity.Second,
		LoadSplitReads:     3000,
		LoadSplitWindow:    10 * quantity.Second,
	}
}

// Waiting writes share an entry up to these; larger entries only add latency.
const (
	mergedEntryBytes = 1 << 20
	mergedEntryOps   = 8 << 10
)

// peerConfig returns the settings that peers use.
func (c *Config) peerConfig() *peer.Config {
	return &peer.Config{
		HeartbeatTicks:       c.HeartbeatTicks,
		ElectionTicks:        c.ElectionTicks,
		ElectionTicksMax:     c.ElectionTicksMax,
		Lease:                c.Lease.Std(),
		MaxMessageBytes:      1 << 20,
		MaxInflightMessages:  256,
		MaxInflightBytes:     uint64(min(32<<20, c.StorePendingMessageBytes/2)), // within the limit of a receiver with these settings
		MaxUncommittedBytes:  64 << 20,
		MaxCommittedBytes:    16 << 20,
		MergedEntryBytes:     mergedEntryBytes,
		MergedEntryOps:       mergedEntryOps,
		InflightEntries:      2,
		InflightReads:        2,
		HibernateTicks:       c.hibernateTicks(),
		MergeBytes:           uint64(c.EntryMaxBytes / 2),
		LogGCTicks:           c.ticks(c.LogGCInterval),
		LogGCEntries:         max(1, c.LogGCEntries),
		LogGCMaxEntries:      c.LogGCMaxEntries,
		LogGCMaxBytes:        int64(c.LogGCMaxBytes),
		RegionHeartbeatTicks: c.ticks(c.RegionHeartbeatInterval),
		DownPeerTicks:        uint64(c.ticks(c.DownPeerAfter)),
		NewcomerTicks:        uint64(newcomerTimeouts * c.ElectionTicksMax),
		StaleTicks:           uint64(c.ticks(c.StalePeerAfter)),
		TickInterval:         c.TickInterval.Std(),
		CheckTicks:           c.ticks(quantity.Duration(checkTimeout)),
		SplitCheckTicks:      c.ticks(c.SplitCheckInterval),
		RegionMaxBytes:       c.RegionMaxBytes,
		RegionMaxKeys:        c.RegionMaxKeys,
	}
}

func (c *Config) splitLimits() worker.SplitLimits {
	return worker.SplitLimits{
		SplitBytes: c.RegionSplitBytes, MaxBytes: c.RegionMaxBytes,
		SplitKeys: c.RegionSplitKeys, MaxKeys: c.RegionMaxKeys,
		BatchKeys: c.SplitBatchKeys,
	}
}

// ticks converts a duration to ticks, rounding down.
func (c *Config) ticks(d quantity.Duration) int { return int(d / c.TickInterval) }

// hibernateTicks returns at least one tick, unless hibernation is off.
func (c *Config) hibernateTicks() int {
	if c.HibernateAfter == 0 {
		return 0
	}
	return max(1, c.ticks(c.HibernateAfter))
}

// workers returns the configured number of loops, or a default for 0.
func workers(configured int) int {
	if configured > 0 {
		return configured
	}
	return max(1, min(4, runtime.GOMAXPROCS(0)/4))
}
