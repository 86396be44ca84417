package peer

import "time"

// Config holds the settings that all peers of a store share. raftstore.Config derives and
// validates it.
type Config struct {
	Restored bool // the store's disk has been an older copy of itself

	HeartbeatTicks      int
	ElectionTicks       int
	ElectionTicksMax    int
	Lease               time.Duration
	MaxMessageBytes     uint64
	MaxInflightMessages int
	MaxInflightBytes    uint64
	MaxUncommittedBytes uint64
	MaxCommittedBytes   uint64

	MergedEntryBytes int // waiting commands share an entry up to here
	MergedEntryOps   int
	InflightEntries  int // entries in flight to a near quorum; further commands wait, and share the next one
	InflightReads    int // read index rounds in progress; further reads wait, and share the next one

	HibernateTicks int // idle ticks before a region hibernates; 0 means never

	MergeBytes uint64 // limit of the entries that a CommitMerge carries

	LogGCTicks           int    // between checks for log compaction
	LogGCEntries         uint64 // entries worth a compaction
	LogGCMaxEntries      uint64 // kept for a replica that is behind
	LogGCMaxBytes        int64  // the same
	RegionHeartbeatTicks int
	DownPeerTicks        uint64 // silence after which a replica is reported as down
	NewcomerTicks        uint64 // silence after which a peer without a region is dropped
	StaleTicks           uint64 // silence after which a peer asks whether it is still needed
	TickInterval         time.Duration

	CheckTicks int // time limit of a consistency check

	SplitCheckTicks int    // between checks of the region's size
	RegionMaxBytes  uint64 // a region that may hold more is measured
	RegionMaxKeys   uint64
}

// appendRounds reports whether writes may take the place of heartbeats. That can delay the renewal of
// the lease by a tick, so half of the lease must then still be left.
func (c *Config) appendRounds() bool {
	return c.TickInterval > 0 && time.Duration(c.HeartbeatTicks+1)*c.TickInterval <= c.Lease/2
}
