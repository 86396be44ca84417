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
	// TickInterval is the length of a tick, the unit of Raft's timeouts. A shorter tick detects a
	// lost leader sooner and causes more heartbeats.
	TickInterval quantity.Duration `toml:"raft-base-tick-interval"`
	// HeartbeatTicks is the number of ticks between a leader's heartbeats to its followers. Writes
	// that all followers acknowledge take the place of heartbeats.
	HeartbeatTicks int `toml:"raft-heartbeat-ticks"`
	// ElectionTicks is the shortest time, in ticks, that a follower waits for its leader before it
	// starts an election. Low values cause needless elections on a busy machine.
	ElectionTicks int `toml:"raft-min-election-timeout-ticks"`
	// ElectionTicksMax is the longest time, in ticks, that a follower waits for its leader before
	// it starts an election. Each follower picks a random time between the two limits.
	ElectionTicksMax int `toml:"raft-max-election-timeout-ticks"`
	// Lease is how long after an acknowledged heartbeat a leader serves reads without asking its
	// followers. It must end before another leader can be elected, so it must be shorter than the
	// shortest election timeout. 0 disables leases, and every read then asks a quorum.
	//
	// Validate calculates the exact limit.
	Lease quantity.Duration `toml:"raft-store-max-leader-lease"`

	// EntryMaxBytes is the size of the largest single write. The store rejects a larger one.
	EntryMaxBytes quantity.Size `toml:"raft-entry-max-size"`
	// EntryMaxOps is the largest number of operations in a single write.
	EntryMaxOps int `toml:"-"`
	// KeyMaxBytes is the longest key. It must be the same on all stores, and within
	// the limits of their engines.
	KeyMaxBytes int `toml:"-"`

	// PeerPendingWrites is the number of writes that may wait in one region. Further writes are
	// rejected with ServerIsBusy.
	PeerPendingWrites int `toml:"peer-pending-writes"`
	// PeerPendingBytes is the total size of the writes that may wait in one region. Further writes
	// are rejected with ServerIsBusy. In a store's configuration, 0 derives it from
	// storage.memory-limit.
	PeerPendingBytes quantity.Size `toml:"peer-pending-size"`
	// StorePendingWrites is the number of writes that may wait in the whole store. Further writes
	// are rejected with ServerIsBusy.
	StorePendingWrites int `toml:"store-pending-writes"`
	// StorePendingBytes is the total size of the writes that may wait in the whole store. Further
	// writes are rejected with ServerIsBusy. In a store's configuration, 0 derives it from
	// storage.memory-limit.
	StorePendingBytes quantity.Size `toml:"store-pending-size"`
	// PeerPendingReads bounds the reads of one region that wait for a quorum.
	PeerPendingReads int `toml:"-"`
	// PeerPendingMessages bounds the Raft messages that wait for one peer. More are
	// dropped; Raft repeats them.
	PeerPendingMessages int `toml:"-"`
	// StorePendingMessageBytes bounds the entries of all regions that wait in mailboxes, for
	// the log's disk or for the engine. Messages whose entries exceed it are dropped.
	StorePendingMessageBytes int64 `toml:"-"`

	// RaftWorkers is the number of workers that run Raft for the store's regions. 0 means one for
	// every four processors, at least one and at most four.
	RaftWorkers int `toml:"store-pool-size"`
	// ApplyWorkers is the number of workers that apply committed entries to the engine. 0 means one
	// for every four processors, at least one and at most four.
	ApplyWorkers int `toml:"apply-pool-size"`

	// RegionHeartbeatInterval is how often a leader reports its region to the scheduler. Changes
	// are reported at once.
	RegionHeartbeatInterval quantity.Duration `toml:"pd-heartbeat-tick-interval"`
	// StoreHeartbeatInterval is how often the store reports its own state to the scheduler.
	StoreHeartbeatInterval quantity.Duration `toml:"pd-store-heartbeat-tick-interval"`
	// DownPeerAfter is how long a replica may be silent before its leader reports it as down.
	DownPeerAfter quantity.Duration `toml:"max-peer-down-duration"`
	// StalePeerAfter is how long a replica waits without hearing from a leader before it asks
	// whether it still belongs to its region. A shorter time frees the space of removed replicas
	// sooner.
	StalePeerAfter quantity.Duration `toml:"stale-peer-after"`

	// HibernateAfter is how long a region must be idle before it hibernates. A hibernating region
	// gets no ticks and sends no Raft messages until a request wakes it. 0 disables hibernation.
	HibernateAfter quantity.Duration `toml:"hibernate-after"`
	// SleepHeartbeatInterval is how often the leader of a hibernating region reports it to the
	// scheduler.
	SleepHeartbeatInterval quantity.Duration `toml:"hibernated-heartbeat-interval"`

	// SplitCheckInterval is how often a leader checks whether its region may have grown too large.
	SplitCheckInterval quantity.Duration `toml:"split-region-check-tick-interval"`

	// DiskReserve is how much space is kept free on the disk: with less, writes are
	// refused. 0 turns the guard off.
	DiskReserve int64 `toml:"-" key:"storage.reserve-space"`

	// ConsistencyCheckCycle is the period in which the replicas of every region are compared once.
	// 0 disables periodic checks. TiKV's consistency-check-interval has another meaning: the time
	// between two checks on a store.
	ConsistencyCheckCycle quantity.Duration `toml:"consistency-check-cycle"`
	// ConsistencyCheckBytes limits the bytes per second that the store reads for consistency
	// checks.
	ConsistencyCheckBytes quantity.Size `toml:"consistency-check-max-bytes-per-sec"`

	// LogGCInterval is how often a region checks whether it can compact its Raft log.
	LogGCInterval quantity.Duration `toml:"raft-log-gc-tick-interval"`
	// LogGCEntries is the number of entries that must be removable before a region compacts its
	// Raft log.
	LogGCEntries uint64 `toml:"raft-log-gc-threshold"`
	// LogGCMaxEntries is the largest number of log entries that a region keeps for a lagging
	// replica. A replica that is further behind needs a snapshot.
	LogGCMaxEntries uint64 `toml:"raft-log-gc-count-limit"`
	// LogGCMaxBytes is the largest size of the log that a region keeps for a lagging replica. A
	// replica that is further behind needs a snapshot.
	LogGCMaxBytes quantity.Size `toml:"raft-log-gc-size-limit"`
	// LogFlushBytes is the size of the Raft log above which the store flushes an engine that has
	// not flushed for raftstore.raft-log-flush-interval. Without that, a store with few writes
	// would never free the space of its log.
	LogFlushBytes quantity.Size `toml:"raft-log-flush-size"`
	// LogFlushAfter is how long the engine may go without a flush while the Raft log is larger than
	// raftstore.raft-log-flush-size.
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
