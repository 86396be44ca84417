package node

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// RegionConfig says how large regions are. Its section has TiKV's name.
type RegionConfig struct {
	// SplitSize is the approximate size of the parts into which a large region is split. If only
	// coprocessor.region-max-size is set, it is two thirds of that.
	SplitSize quantity.Size `toml:"region-split-size"`
	// MaxSize is the size at which a region is split. Unless it is set, it is one and a half times
	// coprocessor.region-split-size.
	MaxSize quantity.Size `toml:"region-max-size"`
	// SplitKeys is the approximate number of keys in the parts into which a large region is split.
	// If only coprocessor.region-max-keys is set, it is two thirds of that.
	SplitKeys uint64 `toml:"region-split-keys"`
	// MaxKeys is the number of keys at which a region is split. Unless it is set, it is one and a
	// half times coprocessor.region-split-keys.
	MaxKeys uint64 `toml:"region-max-keys"`
	// SplitLimit is the largest number of keys at which a large region is split in one step.
	SplitLimit int `toml:"batch-split-limit"`
}

// SplitConfig says when a region is split for the requests it gets.
type SplitConfig struct {
	// QPSThreshold is the number of reads per second at which a region is split to spread its load.
	// 0 disables such splits.
	QPSThreshold int `toml:"qps-threshold"`

	// WriteQPSThreshold is the number of writes per second at which a region is split to spread its
	// load. 0 disables such splits. That is the default, because writes to one region share their
	// log entries, and so cost less CPU than writes to several regions.
	WriteQPSThreshold int `toml:"write-qps-threshold"`
}

// These limits of a write are not settings: they must be the same on all stores, and fit every
// engine, because the replicas of a region may have different engines.
const (
	keyMaxBytes = 16 << 10
	entryMaxOps = 30_000 // an engine takes 32 Ki in a batch; the region's state is one more
)

func defaultRaftStore() raftstore.Config {
	c := raftstore.DefaultConfig()
	c.KeyMaxBytes, c.EntryMaxOps = keyMaxBytes, entryMaxOps
	c.PeerPendingBytes, c.StorePendingBytes = 0, 0 // derived from the memory limit
	return c
}

func defaultRegions() RegionConfig {
	return RegionConfig{SplitLimit: raftstore.DefaultConfig().SplitBatchKeys}
}

// inForce fills in the sizes that are left open.
func (c RegionConfig) inForce() RegionConfig {
	d := raftstore.DefaultConfig()
	c.SplitSize, c.MaxSize = matched(c.SplitSize, c.MaxSize, quantity.Size(d.RegionSplitBytes))
	c.SplitKeys, c.MaxKeys = matched(c.SplitKeys, c.MaxKeys, d.RegionSplitKeys)
	return c
}

// matched derives a missing value, so that most is one and a half times part.
func matched[T ~int64 | ~uint64](part, most, usual T) (T, T) {
	switch {
	case part == 0 && most == 0:
		return usual, usual + usual/2
	case part == 0:
		return most - most/3, most
	case most == 0:
		return part, part + part/2
	}
	return part, most
}

func defaultSplit() SplitConfig {
	return SplitConfig{QPSThreshold: raftstore.DefaultConfig().LoadSplitReads}
}

// raftstore returns c.RaftStore, completed from the memory limit and the other sections.
func (c *Config) raftstore(memory shares) raftstore.Config {
	r, regions := c.RaftStore, c.Regions.inForce()
	r.PeerPendingBytes, r.StorePendingBytes, r.StorePendingMessageBytes = quantity.Size(memory.peer), quantity.Size(memory.writes), memory.messages
	r.DiskReserve = int64(c.Storage.ReserveSpace)
	r.RegionSplitBytes, r.RegionMaxBytes = uint64(regions.SplitSize), uint64(regions.MaxSize)
	r.RegionSplitKeys, r.RegionMaxKeys = regions.SplitKeys, regions.MaxKeys
	r.SplitBatchKeys = regions.SplitLimit
	r.LoadSplitReads, r.LoadSplitWrites = c.Split.QPSThreshold, c.Split.WriteQPSThreshold
	return r
}

// splitRegion implements server.SplitFunc.
func (n *Node) splitRegion(ctx context.Context, ref region.Ref, keys [][]byte, rawKeys bool) ([]*metapb.Region, error) {
	if !rawKeys {
		encoded := make([][]byte, len(keys))
		for i, key := range keys {
			encoded[i] = mvcc.EncodeKey(key)
		}
		keys = encoded
	}
	return n.store.Split(ctx, ref, keys)
}
