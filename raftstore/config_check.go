package raftstore

import (
	"cmp"
	"fmt"
	"reflect"
	"time"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore/apply"
)

const (
	// clockDrift is how much faster or slower than another a store's clock may run.
	clockDrift = 0.1

	shortestTick = quantity.Millisecond
	longestTick  = 10 * quantity.Second
	mostTicks    = 1 << 20 // of an election time-out
	mostWorkers  = 1 << 10
)

// Validate returns an error that joins a complaint.Bad for each value that cannot work, nil if
// there is none.
func (c *Config) Validate() error {
	bad := complaint.List{Of: "raftstore"}
	c.checkTicks(&bad)
	c.checkIntervals(&bad)
	c.checkWrites(&bad)
	c.checkLog(&bad)
	c.checkSplits(&bad)
	bad.When(c.RaftWorkers < 0 || c.RaftWorkers > mostWorkers, c.Key(&c.RaftWorkers), "%d is not between 0 and %d", c.RaftWorkers, mostWorkers)
	bad.When(c.ApplyWorkers < 0 || c.ApplyWorkers > mostWorkers, c.Key(&c.ApplyWorkers), "%d is not between 0 and %d", c.ApplyWorkers, mostWorkers)
	bad.When(c.DiskReserve < 0, c.Key(&c.DiskReserve), "%v is negative", quantity.Size(c.DiskReserve))
	bad.When(c.ConsistencyCheckCycle < 0, c.Key(&c.ConsistencyCheckCycle), "%v is negative", c.ConsistencyCheckCycle)
	bad.When(c.ConsistencyCheckBytes <= 0, c.Key(&c.ConsistencyCheckBytes), "%v is less than 1B", c.ConsistencyCheckBytes)
	return bad.Err()
}

// Key returns the configuration key of a field, or the field's name if it has no key. It panics
// unless field points to a field of c.
func (c *Config) Key(field any) string {
	for f, value := range reflect.ValueOf(c).Elem().Fields() {
		if value.Addr().Interface() != field {
			continue
		}
		if name := f.Tag.Get("toml"); name != "-" {
			return "raftstore." + name
		}
		return cmp.Or(f.Tag.Get("key"), f.Name)
	}
	panic(fmt.Sprintf("%T does not point into the Config", field))
}

func (c *Config) checkTicks(bad *complaint.List) {
	bad.When(c.TickInterval < shortestTick || c.TickInterval > longestTick, c.Key(&c.TickInterval), "%v is not between %v and %v", c.TickInterval, shortestTick, longestTick)
	bad.When(c.HeartbeatTicks <= 0, c.Key(&c.HeartbeatTicks), "%d is less than 1", c.HeartbeatTicks)
	bad.Clash(c.ElectionTicks <= c.HeartbeatTicks, c.Key(&c.ElectionTicks), []string{c.Key(&c.HeartbeatTicks)}, "%d ticks are not more than the %d between heartbeats", c.ElectionTicks, c.HeartbeatTicks)
	bad.Clash(c.ElectionTicksMax <= c.ElectionTicks, c.Key(&c.ElectionTicksMax), []string{c.Key(&c.ElectionTicks)}, "%d ticks are not more than the shortest election time-out, %d", c.ElectionTicksMax, c.ElectionTicks)
	bad.When(c.ElectionTicksMax > mostTicks, c.Key(&c.ElectionTicksMax), "%d ticks are more than %d", c.ElectionTicksMax, mostTicks)
	bad.When(c.Lease < 0, c.Key(&c.Lease), "%v is negative", c.Lease)
	if longest := c.longestLease(); bad.Len() == 0 {
		bad.Clash(c.Lease > longest, c.Key(&c.Lease), []string{c.Key(&c.ElectionTicks), c.Key(&c.TickInterval)}, "%v is too long for an election time-out of %d ticks of %v: at most %v",
			c.Lease, c.ElectionTicks, c.TickInterval, longest.Std().Truncate(time.Millisecond))
	}
}

// longestLease holds the rule of leases: by the clock of a slow leader the lease ends
// before, by the clock of a fast follower, an election can begin.
func (c *Config) longestLease() quantity.Duration {
	shortest := quantity.Duration(c.ElectionTicks-1) * c.TickInterval
	return quantity.Duration(float64(shortest) * (1 - clockDrift) / (1 + clockDrift))
}

func (c *Config) checkIntervals(bad *complaint.List) {
	for _, interval := range []*quantity.Duration{
		&c.RegionHeartbeatInterval, &c.StoreHeartbeatInterval, &c.DownPeerAfter, &c.StalePeerAfter, &c.SleepHeartbeatInterval,
		&c.SplitCheckInterval, &c.LoadSplitWindow, &c.LogGCInterval, &c.LogFlushAfter,
	} {
		bad.Clash(*interval < max(c.TickInterval, shortestTick), c.Key(interval), []string{c.Key(&c.TickInterval)}, "%v is less than a tick (%v)", *interval, c.TickInterval)
	}
	bad.When(c.HibernateAfter < 0, c.Key(&c.HibernateAfter), "%v is negative", c.HibernateAfter)
}

func (c *Config) checkWrites(bad *complaint.List) {
	for _, limit := range []*int{&c.EntryMaxOps, &c.KeyMaxBytes, &c.PeerPendingWrites, &c.StorePendingWrites, &c.PeerPendingReads, &c.PeerPendingMessages} {
		bad.When(*limit <= 0, c.Key(limit), "%d is less than 1", *limit)
	}
	bad.When(c.EntryMaxBytes <= 0, c.Key(&c.EntryMaxBytes), "%v is less than 1B", c.EntryMaxBytes)
	entry := []string{c.Key(&c.EntryMaxBytes)}
	for _, limit := range []*quantity.Size{&c.PeerPendingBytes, &c.StorePendingBytes} {
		bad.Clash(*limit < max(c.EntryMaxBytes, 1), c.Key(limit), entry, "%v is less than the largest write (%v)", *limit, c.EntryMaxBytes)
	}
	messages := quantity.Size(c.StorePendingMessageBytes)
	bad.Clash(messages < max(2*c.EntryMaxBytes, 1), c.Key(&c.StorePendingMessageBytes), entry, "%v is less than two of the largest writes (%v)", messages, 2*c.EntryMaxBytes)
}

func (c *Config) checkLog(bad *complaint.List) {
	bad.When(c.LogGCMaxEntries == 0, c.Key(&c.LogGCMaxEntries), "0 is less than 1")
	bad.When(c.LogGCMaxBytes <= 0, c.Key(&c.LogGCMaxBytes), "%v is less than 1B", c.LogGCMaxBytes)
	bad.When(c.LogFlushBytes <= 0, c.Key(&c.LogFlushBytes), "%v is less than 1B", c.LogFlushBytes)
}

func (c *Config) checkSplits(bad *complaint.List) {
	bad.When(c.RegionSplitBytes == 0, c.Key(&c.RegionSplitBytes), "0 is less than 1")
	bad.When(c.RegionSplitKeys == 0, c.Key(&c.RegionSplitKeys), "0 is less than 1")
	bad.When(c.SplitBatchKeys <= 0, c.Key(&c.SplitBatchKeys), "%d is less than 1", c.SplitBatchKeys)
	bad.Clash(c.RegionMaxBytes < c.RegionSplitBytes, c.Key(&c.RegionMaxBytes), []string{c.Key(&c.RegionSplitBytes)}, "%v is less than the size of the parts of a split region (%v)",
		quantity.Size(c.RegionMaxBytes), quantity.Size(c.RegionSplitBytes))
	bad.Clash(c.RegionMaxKeys < c.RegionSplitKeys, c.Key(&c.RegionMaxKeys), []string{c.Key(&c.RegionSplitKeys)}, "%d is less than the keys of the parts of a split region (%d)", c.RegionMaxKeys, c.RegionSplitKeys)
	bad.When(c.LoadSplitWrites < 0, c.Key(&c.LoadSplitWrites), "%d is negative", c.LoadSplitWrites)
	bad.When(c.LoadSplitReads < 0, c.Key(&c.LoadSplitReads), "%d is negative", c.LoadSplitReads)
}

// ValidateEngine checks that the largest write fits a batch of an engine with such limits. A
// committed entry that did not fit could never be applied.
func (c *Config) ValidateEngine(l engine.Limits) error {
	bytes, ops := max(int(c.EntryMaxBytes), mergedEntryBytes)+apply.EntryOverhead, max(c.EntryMaxOps, mergedEntryOps)
	if !apply.Fits(l, bytes, ops) || c.KeyMaxBytes > l.KeyBytes {
		return fmt.Errorf("the largest write (%d bytes, %d operations, keys of %d bytes) does not fit the engine (%d bytes, %d operations, keys of %d bytes)",
			bytes, ops, c.KeyMaxBytes, l.BatchBytes, l.BatchOps, l.KeyBytes)
	}
	return nil
}
