package raftstore

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// checkTimeout is how long a leader waits for the hashes of the other replicas.
const checkTimeout = 10 * time.Minute

// queuedHashes bounds the views that wait to be hashed: each keeps old rows in the engine.
// Every store starts only one periodic check at a time.
const queuedHashes = 16

// maxSuspects bounds the regions that wait for a check out of turn.
const maxSuspects = 1024

// suspectPause is the least time between two checks that damage in one region triggers.
const suspectPause = time.Minute

// consistencyOptions connect a consistencyChecker to its store.
type consistencyOptions struct {
	pacer  *env.Pacer // of hashing
	router *router
	damage func() []engine.Range // Options.DamagedRanges
	send   func([]*raft_serverpb.RaftMessage)

	origin time.Time            // when the store was opened
	now    func() time.Duration // since origin

	logger   *slog.Logger
	verdicts []prometheus.Counter // checks that have ended, by verdict
	finished *atomic.Uint64       // checks that were not undone
}

// consistencyChecker schedules the checks of the regions that this store leads, and hashes
// replicas. It checks one region at a time, the least recently checked, at a pace that
// covers all within Config.ConsistencyCheckCycle. A region with an unreadable row comes
// first. peer/consistency.go describes the protocol.
type consistencyChecker struct {
	consistencyOptions
	hashes *loop.Worker[apply.Hashing]
	cycle  atomic.Int64 // a time.Duration, as in Config.ConsistencyCheckCycle

	began   time.Duration // start of the last periodic check; owned by the ticker
	polled  time.Duration // when damage was last called; owned by the ticker
	leaders int           // recent number of leaders here; owned by the ticker
	current atomic.Uint64 // the region whose check is under way; 0: none

	mu       sync.Mutex
	suspects map[uint64]suspicion // by region: when damage last triggered a check
	wanted   []uint64             // regions to check out of turn
}

// suspicion is a check that damage has triggered. Another leader or epoch cancels that check, so
// the next one need not wait for suspectPause.
type suspicion struct {
	at     time.Duration
	term   uint64
	leader uint64
	epoch  region.Epoch
}

func newConsistencyChecker(o consistencyOptions, cycle time.Duration) *consistencyChecker {
	c := &consistencyChecker{consistencyOptions: o}
	c.cycle.Store(int64(cycle))
	c.hashes = loop.NewDiscardingWorker(queuedHashes, c.hash, func(h apply.Hashing) { h.View.Close() })
	return c
}

// CheckConsistency requests a check, out of turn, of a region that this store leads.
func (s *Store) CheckConsistency(id uint64) { s.consistency.want(id) }

// PaceConsistencyChecks replaces Config.ConsistencyCheckCycle and Config.ConsistencyCheckBytes.
func (s *Store) PaceConsistencyChecks(cycle time.Duration, bytesPerSecond int64) {
	s.consistency.cycle.Store(int64(cycle))
	if !s.options.Manual { // such a store never waits
		s.consistency.pacer.SetRate(bytesPerSecond)
	}
}

// tick starts the checks that are due. Only the ticker calls it.
func (c *consistencyChecker) tick() {
	now := c.now()
	if c.damage != nil && now-c.polled >= time.Second {
		c.polled = now
		c.suspectRanges(c.damage())
	}

	if id := c.nextWanted(); id != 0 {
		c.router.send(id, peer.CheckConsistency{})
	}
	cycle := time.Duration(c.cycle.Load())
	if cycle == 0 || c.leaders == 0 || now-c.began < cycle/time.Duration(c.leaders) {
		return
	}
	if m := c.router.find(c.current.Load()); m != nil && m.published.View().Role == raft.Leader && now-c.began < checkTimeout {
		return // it is still under way
	}
	if id := c.longestUnchecked(); id != 0 {
		c.began = now
		c.current.Store(id)
		c.router.send(id, peer.CheckConsistency{})
	}
}

// longestUnchecked returns the least recently checked region that this store leads, or 0.
// The order of regions not yet checked differs in each run: with a fixed order, a store
// that restarts often would always skip the same regions.
func (c *consistencyChecker) longestUnchecked() (id uint64) {
	var since int64
	order := func(id uint64) uint64 { return (id ^ uint64(c.origin.UnixNano())) * 0x9e3779b97f4a7c15 }
	for m := range c.router.all() {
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

// onChecked records the result of a check.
func (c *consistencyChecker) onChecked(result peer.Checked) {
	c.current.CompareAndSwap(result.Region, 0)
	c.verdicts[result.Verdict].Inc()
	if result.Verdict != peer.CheckUndone {
		c.finished.Add(1)
	}
	at := c.now()
	switch result.Verdict {
	case peer.CheckUndone, peer.NoMajority:
		at -= time.Duration(c.cycle.Load()) / 2 // it is repeated sooner
	case peer.HoldsTheSame, peer.HoldsAnother:
	}
	if m := c.router.find(result.Region); m != nil {
		m.checked.Store(int64(at))
	}
	if result.Verdict == peer.NoMajority {
		c.logger.Error("replicas are inconsistent and no majority agrees; decide which replicas to remove",
			"region", result.Region, "found", result.Found)
	}
}

// hash hashes a region for its peer.
func (c *consistencyChecker) hash(ctx context.Context, h apply.Hashing) {
	defer h.View.Close()
	rest := func(read int) { _ = c.pacer.Wait(ctx, read) } // Hash notices the end of ctx
	sum, err := worker.Hash(ctx, h, rest)
	if err != nil {
		if !errors.As(err, new(*engine.Corrupt)) {
			return // the store is stopping
		}
		c.logger.Error("a replica has rows that cannot be read", "region", h.Region.Id, "err", err)
	}
	c.router.send(h.Region.Id, &peer.Hashed{Index: h.Index, Hash: sum})
}

// offerHash queues a view to be hashed. If the queue is full, the replica takes no part in this check.
func (c *consistencyChecker) offerHash(h apply.Hashing) {
	if !c.hashes.Offer(h) {
		h.View.Close()
	}
}

// suspect reports whether err means damaged data, and if so requests a check of the region.
// Until the verdict only reads of the damaged rows fail.
func (c *consistencyChecker) suspect(id uint64, err error) (damaged bool) {
	if !errors.As(err, new(*engine.Corrupt)) {
		return false
	}
	m := c.router.find(id)
	if m == nil || !c.note(m, c.now()) {
		return true
	}
	c.logger.Error("a replica has a row that cannot be read; requesting a consistency check", "region", id, "err", err)
	v := m.published.View()
	switch {
	case v.Role == raft.Leader:
		c.want(id)
	case v.Leader != nil:
		c.send([]*raft_serverpb.RaftMessage{{
			RegionId: id, FromPeer: v.Self, ToPeer: v.Leader, RegionEpoch: v.Region.RegionEpoch,
			ExtraMsg: &raft_serverpb.ExtraMessage{Type: peer.HashReportType},
		}})
	}
	return true
}

// suspectRanges requests a check of each region in which the engine has found damage, so that a
// replica is replaced even if no client reads it.
func (c *consistencyChecker) suspectRanges(damaged []engine.Range) {
	if len(damaged) == 0 {
		return
	}

	for m := range c.router.all() {
		of := m.published.View().Region
		if len(of.GetPeers()) == 0 { // it has no range before its first snapshot
			continue
		}
		for _, r := range damaged {
			if r.CF != engine.Local && (r.Contains(of.StartKey) || region.Contains(of, r.From)) {
				c.suspect(m.region, &engine.Corrupt{Where: "family " + r.CF.String(), What: "a table is damaged"})
				break
			}
		}
	}
}

// onHashReport delivers another replica's hash to the peer. A report with index 0 requests a check.
func (c *consistencyChecker) onHashReport(to *member, m *raft_serverpb.RaftMessage) {
	if m.ExtraMsg.Index != 0 {
		to.deliver(&peer.HashReport{Peer: m.FromPeer.Id, Index: m.ExtraMsg.Index, Hash: m.ExtraCtx}, true)
	} else if c.note(to, c.now()) {
		c.want(to.region)
	}
}

// note records damage in a region, and reports whether it is the first within suspectPause.
func (c *consistencyChecker) note(m *member, now time.Duration) bool {
	v := m.published.View()
	s := suspicion{at: now, term: v.Term, leader: v.Leader.GetId(), epoch: region.EpochOf(v.Region)}

	c.mu.Lock()
	defer c.mu.Unlock()
	seen, ok := c.suspects[m.region]
	if ok && now-seen.at < suspectPause && seen.term == s.term && seen.leader == s.leader && seen.epoch == s.epoch {
		return false
	}
	if len(c.suspects) >= maxSuspects || c.suspects == nil {
		c.suspects = map[uint64]suspicion{}
	}
	c.suspects[m.region] = s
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
