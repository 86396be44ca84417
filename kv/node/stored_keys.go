package node

import (
	"slices"

	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/raftstore"
)

// comparedKeys begin the keys that should be the same on all stores, because a region would
// otherwise behave differently with each leader. Keys that depend on the machine are not among them.
var comparedKeys = slices.Concat(clusterconfig.RoleKeys, []string{
	"coprocessor.", "split.", "gc.rows-per-sec", "server.slow-request-threshold", clusterconfig.EndpointsKey,
	"raftstore.consistency-check-", "raftstore.raft-entry-max-size", "raftstore.hibernate-after",
	"raftstore.raft-base-tick-interval", "raftstore.raft-heartbeat-ticks", "raftstore.raft-store-max-leader-lease",
	"raftstore.raft-min-election-timeout-ticks", "raftstore.raft-max-election-timeout-ticks",
})

// report returns the part of the configuration that the scheduler compares.
func (c Config) report() []byte {
	return clusterconfig.Encode(clusterconfig.Select(c, comparedKeys...))
}

// with returns the configuration with the values that the cluster has stored.
func (c Config) with(stored clusterconfig.Values) Config {
	c.GC.Rate = clusterconfig.GCRate.In(stored, c.GC.Rate)
	c.Server.Staged = clusterconfig.Staged.In(stored, c.Server.Staged)
	c.Server.SlowThreshold = clusterconfig.SlowThreshold.In(stored, c.Server.SlowThreshold)
	c.RaftStore.ConsistencyCheckCycle = clusterconfig.CheckCycle.In(stored, c.RaftStore.ConsistencyCheckCycle)
	c.RaftStore.ConsistencyCheckBytes = clusterconfig.CheckRate.In(stored, c.RaftStore.ConsistencyCheckBytes)
	return c
}

// follow puts the stored values in a copy of the scheduler's settings in force.
func (s *settings) follow(c extpb.SettingsCopy, store *raftstore.Store) {
	stored := clusterconfig.StoredIn(c.Body)

	s.mu.Lock()
	defer s.mu.Unlock()
	was, is := s.config.with(s.stored), s.config.with(stored)
	s.stored = stored

	s.slow.SetThreshold(is.Server.SlowThreshold.Std())
	cycle, rate := is.RaftStore.ConsistencyCheckCycle, is.RaftStore.ConsistencyCheckBytes
	if cycle != was.RaftStore.ConsistencyCheckCycle || rate != was.RaftStore.ConsistencyCheckBytes {
		store.PaceConsistencyChecks(cycle.Std(), int64(rate))
	}
}
