package placement

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/fitness"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/storefacts"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator/operatortest"
)

const (
	copyRate   = 100 * mib // bytes a second into one store, shared by its copies
	lostOneIn  = 200       // commands
	splitBytes = 256 * mib
)

type store struct {
	id       uint64
	zone     string
	capacity int64
	foreign  int64 // bytes of other programs on its disk
	dead     bool
	staged   bool
	older    bool // of a release that does not list its replicas
	weakness fitness.Weakness
	reach    extpb.Reach

	bytes             int64
	replicas, leaders int
	copiesUntil       time.Time
	counts            map[uint64]*pdpb.PeerStat // by region, since the last heartbeat
}

func (s *store) meta() *metapb.Store {
	m := &metapb.Store{Id: s.id, Address: fmt.Sprintf("host:%d", s.id), Labels: []*metapb.StoreLabel{{Key: "zone", Value: s.zone}}}
	extpb.Store(m).SetStaged(s.staged)
	return m
}

// traffic is the requests a second to one region, each for one key of 100 bytes.
type traffic struct {
	region        uint64
	reads, writes float64
}

// serve counts one second of traffic, which varies by a fifth.
func (w *World) serve() {
	for _, t := range w.traffic {
		r, noise := w.regions[t.region], 0.8+0.4*w.rand.Float64()
		reads, writes := uint64(t.reads*noise+w.rand.Float64()), uint64(t.writes*noise+w.rand.Float64())
		for _, p := range r.Meta.Peers {
			counts := w.store(p.StoreId).counts
			if counts[t.region] == nil {
				counts[t.region] = &pdpb.PeerStat{RegionId: t.region, QueryStats: new(pdpb.QueryStats)}
			}
			c := counts[t.region]
			c.WrittenKeys, c.WrittenBytes = c.WrittenKeys+writes, c.WrittenBytes+100*writes
			if r.LeadsOn(p.StoreId) {
				c.ReadKeys, c.ReadBytes = c.ReadKeys+reads, c.ReadBytes+100*reads
				c.QueryStats.Get, c.QueryStats.Put = c.QueryStats.Get+reads, c.QueryStats.Put+writes
			}
		}
	}
}

func (w *World) heartbeat(s *store) {
	stats := &pdpb.StoreStats{
		StoreId: s.id, Capacity: uint64(s.capacity), Available: uint64(max(0, s.capacity-s.foreign-s.bytes)), UsedSize: uint64(s.bytes),
		RegionCount: uint32(s.replicas), QueryStats: new(pdpb.QueryStats),
		XXX_unrecognized: storefacts.Append(nil, storefacts.Facts{Interval: heartbeatSteps * step, SplitBytes: splitBytes, SplitKeys: 1 << 30}),
	}
	for _, id := range slices.Sorted(maps.Keys(s.counts)) {
		c := s.counts[id]
		stats.PeerStats = append(stats.PeerStats, c)
		stats.BytesRead, stats.KeysRead = stats.BytesRead+c.ReadBytes, stats.KeysRead+c.ReadKeys
		stats.BytesWritten, stats.KeysWritten = stats.BytesWritten+c.WrittenBytes, stats.KeysWritten+c.WrittenKeys
		stats.QueryStats.Get, stats.QueryStats.Put = stats.QueryStats.Get+c.QueryStats.Get, stats.QueryStats.Put+c.QueryStats.Put
	}
	extpb.StoreStats(stats).AddWeakness(uint64(s.weakness))
	extpb.StoreStats(stats).AddReach(s.reach)
	if clear(s.counts); s.older {
		stats.PeerStats, stats.QueryStats, stats.XXX_unrecognized = nil, nil, nil
	}
	if _, err := w.model.StoreHeartbeat(stats); err != nil {
		if !errors.As(err, new(*cluster.StoreRemoved)) {
			w.t.Fatal(err)
		}
		s.dead = true
		return
	}
	w.c.ObserveStore(stats)
}

// become makes r the state of its region on the stores, and reports it.
func (w *World) become(r *cluster.Region) {
	if old := w.regions[r.ID()]; old != nil {
		w.count(old, -1)
		w.moved(old, r, w.clock.Now())
	}
	w.regions[r.ID()] = r
	w.count(r, 1)
	if w.watch != nil {
		w.watch(r)
	}
	w.report(r)
}

func (w *World) count(r *cluster.Region, by int) {
	for _, p := range r.Meta.Peers {
		s := w.store(p.StoreId)
		s.bytes, s.replicas = s.bytes+int64(by)*int64(r.ApproximateSize), s.replicas+by
	}
	w.store(r.Leader.StoreId).leaders += by
}

func (w *World) report(r *cluster.Region) {
	if err := w.model.RegionHeartbeat(&pdpb.RegionHeartbeatRequest{
		Region: r.Meta, Leader: r.Leader, Term: r.Term, PendingPeers: r.PendingPeers, ApproximateSize: r.ApproximateSize, ApproximateKeys: r.ApproximateKeys,
	}); err != nil {
		w.t.Fatal(err)
	}
	w.c.Observe(r.ID())
}

// Each calls f for the regions in the order of their keys.
func (w *World) Each(f func(*cluster.Region)) {
	for _, id := range w.order {
		if r := w.regions[id]; r != nil {
			f(r)
		}
	}
}

// Edit changes a region without the scheduler.
func (w *World) Edit(id uint64, change func(*cluster.Region)) {
	r := *w.regions[id]
	change(&r)
	w.become(&r)
}

// Kill stops a store. Its regions elect other leaders.
func (w *World) Kill(id uint64) {
	w.store(id).dead = true
	w.Each(func(r *cluster.Region) {
		if r.LeadsOn(id) {
			next := slices.IndexFunc(r.Meta.Peers, func(p *metapb.Peer) bool { return !w.store(p.StoreId).dead })
			w.Edit(r.ID(), func(r *cluster.Region) { r.Leader, r.Term = r.Meta.Peers[next], r.Term+1 })
		}
	})
}

// Revive starts a killed store again.
func (w *World) Revive(id uint64) { w.store(id).dead = false }

// Remove tells the scheduler to drain a store and to remove it.
func (w *World) Remove(id uint64) { w.must(w.model.RemoveStore(w.t.Context(), id)) }

func (w *World) send(c *pdpb.RegionHeartbeatResponse) {
	if to := c.TransferLeader.GetPeer(); to != nil && w.store(to.StoreId).dead {
		w.toDead++
	} else if w.rand.IntN(lostOneIn) > 0 {
		w.after(0, func() { w.obey(c) })
	}
}

func (w *World) obey(c *pdpb.RegionHeartbeatResponse) {
	same := func(r *cluster.Region, e *metapb.RegionEpoch) bool {
		return r != nil && r.Meta.RegionEpoch.Version == e.Version && r.Meta.RegionEpoch.ConfVer == e.ConfVer
	}
	switch r := w.regions[c.RegionId]; {
	case !same(r, c.RegionEpoch) || r.Leader.Id != c.TargetPeer.Id:
	case c.Merge != nil:
		if target := w.regions[c.Merge.Target.Id]; same(target, c.Merge.Target.RegionEpoch) {
			merged := operatortest.Merge(r, target)
			merged.ApproximateSize += r.ApproximateSize
			w.count(r, -1)
			delete(w.regions, r.ID())
			w.become(merged)
		}
	case c.ChangePeer != nil && c.ChangePeer.ChangeType == eraftpb.ConfChangeType_AddLearnerNode:
		w.copyTo(operatortest.Obey(r, c), c.ChangePeer.Peer)
	default:
		w.become(operatortest.Obey(r, c))
	}
}

// copyTo keeps a new learner pending until its store has received the region.
func (w *World) copyTo(r *cluster.Region, learner *metapb.Peer) {
	r.PendingPeers = []*metapb.Peer{learner}
	w.become(r)
	s, now := w.store(learner.StoreId), w.clock.Now()
	wait := max(0, s.copiesUntil.Sub(now)) + time.Duration(r.ApproximateSize)*time.Second/copyRate
	s.copiesUntil = now.Add(wait)
	w.after(wait, func() {
		if !s.dead {
			w.Edit(r.ID(), func(r *cluster.Region) { r.PendingPeers = nil })
		}
	})
}
