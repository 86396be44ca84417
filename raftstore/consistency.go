package raftstore

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// Which region is checked when (peer/consistency.go says what a check is). A store has
// one region at a time checked of those that it leads, the one whose last check is
// longest ago, so often that all have their turn within the interval. A region with a
// row that cannot be read comes first.

// checkTimeout is how long a leader waits for what the other replicas hold.
const checkTimeout = 10 * time.Minute

// queuedHashes bounds the views that wait to be hashed: each keeps old rows in the
// engine. Every store has one check in turn at a time.
const queuedHashes = 16

// maxSuspects bounds the regions that want to be checked out of turn.
const maxSuspects = 1024

// suspectPause is between two checks that damage in a region causes.
const suspectPause = time.Minute

// consistencyChecker decide which region is checked when.
type consistencyChecker struct {
	store  *Store
	hashes *loop.Worker[apply.Hashing]

	began   time.Duration // the last one; the ticker's alone
	leaders int           // regions that this store leads, about; the ticker's alone
	current atomic.Uint64 // the region whose check is under way; 0: none

	mu       sync.Mutex
	suspects map[uint64]time.Duration // regions with damage, and when it was last seen to
	wanted   []uint64                 // of those that this store leads: to be checked out of turn
}

func newConsistencyChecker(s *Store) *consistencyChecker {
	c := &consistencyChecker{store: s}
	c.hashes = loop.NewDiscardingWorker(queuedHashes, c.hash, func(h apply.Hashing) { h.View.Close() })
	return c
}

// CheckConsistency has a region checked that this store leads, out of turn.
func (s *Store) CheckConsistency(id uint64) { s.consistency.want(id) }

// tick begins a check when it is time for one. The ticker's alone.
func (c *consistencyChecker) tick() {
	now := c.store.now()
	if id := c.nextWanted(); id != 0 {
		c.store.sendToPeer(id, peer.CheckConsistency{})
	}
	if c.store.config.ConsistencyCheckCycle == 0 || c.leaders == 0 || now-c.began < c.store.config.ConsistencyCheckCycle/time.Duration(c.leaders) {
		return
	}
	if m := c.store.router.find(c.current.Load()); m != nil && m.published.View().Role == raft.Leader && now-c.began < checkTimeout {
		return // it is still under way
	}
	if id := c.longestUnchecked(); id != 0 {
		c.began = now
		c.current.Store(id)
		c.store.sendToPeer(id, peer.CheckConsistency{})
	}
}

// longestUnchecked is the region led here whose last check is longest ago, 0 if none
// is led. Of those that were never checked since the store was opened it is any one:
// always the same order would leave out the same regions in a store that restarts often.
func (c *consistencyChecker) longestUnchecked() (id uint64) {
	var since int64
	order := func(id uint64) uint64 { return (id ^ uint64(c.store.origin.UnixNano())) * 0x9e3779b97f4a7c15 }
	for m := range c.store.router.all() {
		if v := m.published.View(); v.Role != raft.Leader || v.Closed {
			continue
		}
		checked := m.checked.Load()
		if id == 0 || checked < since || checked == since && order(m.region) < order(id) {
			id, since = m.region, checked
		}
	}
	return id
}

// onChecked follows the end of a check.
func (c *consistencyChecker) onChecked(result peer.Checked) {
	c.current.CompareAndSwap(result.Region, 0)
	c.store.metrics.checked[result.Verdict].Inc()
	if result.Verdict != peer.CheckUndone {
		c.store.counters.checks.Add(1)
	}
	at := c.store.now()
	switch result.Verdict {
	case peer.CheckUndone, peer.NobodyIsRight:
		at -= c.store.config.ConsistencyCheckCycle / 2 // it is repeated sooner
	case peer.HoldsTheSame, peer.HoldsAnother:
	}
	if m := c.store.router.find(result.Region); m != nil {
		m.checked.Store(int64(at))
	}
	if result.Verdict == peer.NobodyIsRight {
		c.store.logger.Error("replicas are inconsistent, and no majority holds the same: somebody must decide which of them to remove",
			"region", result.Region, "found", result.Found)
	}
}

// hash hashes a region for its peer.
func (c *consistencyChecker) hash(ctx context.Context, h apply.Hashing) {
	defer h.View.Close()
	rest := worker.Pace(ctx, c.store.config.ConsistencyCheckBytes)
	if c.store.options.Manual {
		rest = func(int) {}
	}
	sum, err := worker.Hash(ctx, h, rest)
	if err != nil {
		if !errors.As(err, new(*engine.Corrupt)) {
			return // the store ends
		}
		c.store.logger.Error("a replica has rows that cannot be read", "region", h.Region.Id, "err", err)
	}
	c.store.sendToPeer(h.Region.Id, &peer.Hashed{Index: h.Index, Hash: sum})
}

// offerHash queues a view to be hashed. Without room the replica has no say in this
// check.
func (c *consistencyChecker) offerHash(h apply.Hashing) {
	if !c.hashes.Offer(h) {
		h.View.Close()
	}
}

// suspect has a region checked because of an error, if that is damage here; it says
// whether it is. Until the verdict only those who read the damaged rows are concerned.
func (c *consistencyChecker) suspect(id uint64, err error) (damaged bool) {
	if !errors.As(err, new(*engine.Corrupt)) {
		return false
	}
	m := c.store.router.find(id)
	if m == nil || !c.note(id, c.store.now()) {
		return true
	}
	c.store.logger.Error("a replica has a row that cannot be read: its region is checked", "region", id, "err", err)
	v := m.published.View()
	switch {
	case v.Role == raft.Leader:
		c.want(id)
	case v.Leader != nil:
		c.store.sendAll([]*raft_serverpb.RaftMessage{{
			RegionId: id, FromPeer: v.Self, ToPeer: v.Leader, RegionEpoch: v.Region.RegionEpoch,
			ExtraMsg: &raft_serverpb.ExtraMessage{Type: peer.HashReportType},
		}})
	}
	return true
}

// onHashReport passes on what another store's replica holds, or its command for a check.
func (c *consistencyChecker) onHashReport(to *member, m *raft_serverpb.RaftMessage) {
	if m.ExtraMsg.Index != 0 {
		to.deliver(&peer.HashReport{Peer: m.FromPeer.Id, Index: m.ExtraMsg.Index, Hash: m.ExtraCtx}, true)
	} else if c.note(to.region, c.store.now()) {
		c.want(to.region)
	}
}

// note says whether damage in a region is news.
func (c *consistencyChecker) note(id uint64, now time.Duration) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if seen, ok := c.suspects[id]; ok && now-seen < suspectPause {
		return false
	}
	if len(c.suspects) >= maxSuspects || c.suspects == nil {
		c.suspects = map[uint64]time.Duration{}
	}
	c.suspects[id] = now
	return true
}

func (c *consistencyChecker) want(id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.wanted) < maxSuspects && !slices.Contains(c.wanted, id) {
		c.wanted = append(c.wanted, id)
	}
}

func (c *consistencyChecker) nextWanted() (id uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.wanted) > 0 {
		id, c.wanted = c.wanted[0], c.wanted[1:]
	}
	return id
}
