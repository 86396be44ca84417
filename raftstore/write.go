package raftstore

import (
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Write is one atomic change of a region: either ranges to delete, or anything else.
type Write struct {
	Ops    []engine.Op
	Ranges []engine.Range

	// Unchanged are conditional deletes, which precede Ops. Each deletes its row if the stored
	// value begins with Value when the write is applied.
	Unchanged []engine.Op

	// Floor, if it is above the region's floor, becomes the floor. See floor.go.
	Floor uint64

	// ResetTime is like Floor, for the reset time. It may also accompany Ranges.
	ResetTime uint64

	// Term, when not 0, makes the write conditional: refused with
	// region.StaleCommand unless it is proposed in exactly this term.
	Term uint64

	// Link, if it is set, makes the write conditional on the one before it in a region.Chain. Term
	// must be set too.
	Link region.Link

	// Needed lets the write through while disks are low, but not critical (package diskguard),
	// and while others are held back (package throttle).
	Needed bool

	// Trace, if not nil, is told which phases the write passes.
	Trace *phase.Trace
}

// Submit replicates w and calls done once, now or later, when this store has applied the
// write or has given up. Package region defines the errors. After region.Undetermined the
// write may still be applied; after any other error it never is. done may run on any
// goroutine and must not block.
func (s *Store) Submit(ref region.Ref, w *Write, done func(error)) {
	if taken, err := s.propose(ref, w, &writeCall{reply: reply{done: done, trace: w.Trace}}); !taken {
		done(err)
	}
}

// propose reports whether it accepted the write; call is then answered later. Otherwise the
// write was rejected or empty.
func (s *Store) propose(ref region.Ref, w *Write, call *writeCall) (taken bool, err error) {
	m, view, err := s.admit(ref)
	if err != nil {
		return false, err
	}
	command := apply.Command{Version: ref.Epoch.Version, Floor: w.Floor, ResetTime: w.ResetTime, Unchanged: w.Unchanged, Ops: w.Ops, Ranges: w.Ranges}
	if err := s.checkWrite(view, &command); err != nil {
		return false, err
	}
	if command.Len() == 0 {
		return false, nil
	}
	if err := s.disk.Admit(view.Region, s.liveness.Stores(), w.Ops, w.Needed); err != nil {
		return false, err
	}
	size := command.Size()
	if size > int(s.config.EntryMaxBytes) {
		return false, &region.EntryTooLarge{Region: ref.Region, Size: uint64(size), Max: uint64(s.config.EntryMaxBytes)}
	}
	if err := s.takeRoom(m, int64(size), w.Needed); err != nil {
		return false, err
	}
	call.member, call.bytes = m, int64(size)
	call.propose = peer.Propose{
		Ref:   ref,
		Term:  w.Term,
		Link:  w.Link,
		Entry: apply.AppendWrite(make([]byte, 0, apply.EntryOverhead+size), &command),
		Ops:   command.Len(),
		Alone: len(w.Ranges) > 0 || w.ResetTime != 0,
		Reply: call,
	}
	s.sampleWrite(m, w.Ops)
	s.throttle.Propose(call, w.Needed)
	return true, nil
}

// admit finds the region's member and checks ref against its published view. The peer checks again.
func (s *Store) admit(ref region.Ref) (*member, *peer.View, error) {
	m, err := s.locate(ref)
	if err != nil {
		return nil, nil, err
	}
	view := m.published.View()
	return m, view, withSiblings(s.index, view.Admit(ref))
}

// mostSiblings bounds the regions that withSiblings adds to an error.
const mostSiblings = 64

// withSiblings adds to an EpochNotMatch error the regions on this store that were split off
// the requested one. The client then need not look up each of them.
func withSiblings(index *region.Index, err error) error {
	if err == nil {
		return nil
	}
	var e *region.EpochNotMatch
	if !errors.As(err, &e) || len(e.Current) != 1 {
		return err
	}
	siblings := index.Siblings(e.Current[0], e.Asked.Version, mostSiblings)
	return &region.EpochNotMatch{Region: e.Region, Asked: e.Asked, Current: append(e.Current[:1:1], siblings...)}
}

// locate finds the region that a request is for.
func (s *Store) locate(ref region.Ref) (*member, error) {
	if s.state.Load() != serving {
		return nil, s.stopping()
	}
	if ref.Store != 0 && ref.Store != s.options.StoreID {
		return nil, &region.StoreNotMatch{Asked: ref.Store, Actual: s.options.StoreID}
	}
	m := s.router.find(ref.Region)
	switch {
	case m != nil:
		return m, nil
	case s.index.ByID(ref.Region) != nil: // just split off: it has no peer yet
		return nil, &region.NotLeader{Region: ref.Region}
	}
	return nil, &region.NotFound{Region: ref.Region}
}

func (s *Store) stopping() error { return &region.Stopping{Store: s.options.StoreID} }

// checkWrite rejects a write that could not be applied. The view has the write's epoch
// version, and so the range in which the write will be applied.
func (s *Store) checkWrite(v *peer.View, w *apply.Command) error {
	if len(w.Ranges) > 0 && (len(w.Ops)+len(w.Unchanged) > 0 || w.Floor != 0) {
		return errors.Errorf("region %d: a write with ranges can have no operations and no floor", v.Region.Id)
	}
	if n := w.Len(); n > s.config.EntryMaxOps {
		return &region.EntryTooLarge{Region: v.Region.Id, Size: uint64(n), Max: uint64(s.config.EntryMaxOps)}
	}
	for _, ops := range [...][]engine.Op{w.Ops, w.Unchanged} {
		for i := range ops {
			if err := s.checkKey(v, ops[i].CF, ops[i].Key); err != nil {
				return err
			}
		}
	}
	for i := range w.Ranges {
		r := &w.Ranges[i]
		if err := s.checkKey(v, r.CF, r.From); err != nil {
			return err
		}
		if len(r.To) > s.config.KeyMaxBytes {
			return &region.EntryTooLarge{Region: v.Region.Id, Size: uint64(len(r.To)), Max: uint64(s.config.KeyMaxBytes)}
		}
		if len(r.To) > 0 && !region.ContainsEnd(v.Region, r.To) {
			return &region.KeyNotInRegion{Key: r.To, Region: v.Region}
		}
	}
	return nil
}

func (s *Store) checkKey(v *peer.View, cf engine.CF, key []byte) error {
	switch {
	case !cf.Valid() || cf == engine.Local:
		return errors.Errorf("region %d: column family %d is not for clients", v.Region.Id, cf)
	case len(key) > s.config.KeyMaxBytes:
		return &region.EntryTooLarge{Region: v.Region.Id, Size: uint64(len(key)), Max: uint64(s.config.KeyMaxBytes)}
	case !region.Contains(v.Region, key):
		return &region.KeyNotInRegion{Key: key, Region: v.Region}
	}
	return nil
}

// retryAfter is the hint to a client that was refused for lack of room.
const retryAfter = 20 * time.Millisecond

// takeRoom counts a write against the limits of its region and of the store. The last
// sixteenth is reserved for needed writes and admin commands, because throttled writes
// would otherwise take all the room.
func (s *Store) takeRoom(m *member, size int64, needed bool) error {
	part := func(limit int64) int64 {
		if needed {
			return limit
		}
		return limit - limit/16
	}
	bytes := func(limit int64) int64 { return max(part(limit), int64(s.config.EntryMaxBytes)) }
	if !s.pending.addWrite(size, part(int64(s.config.StorePendingWrites)), bytes(int64(s.config.StorePendingBytes))) {
		s.metrics.busy.WithLabelValues("store").Inc()
		return &region.Busy{Region: m.region, Reason: "too many writes wait in the store", RetryAfter: retryAfter}
	}
	if !m.pending.addWrite(size, part(int64(s.config.PeerPendingWrites)), bytes(int64(s.config.PeerPendingBytes))) {
		s.pending.removeWrite(size)
		s.metrics.busy.WithLabelValues("region").Inc()
		return &region.Busy{Region: m.region, Reason: "too many writes wait in the region", RetryAfter: retryAfter}
	}
	return nil
}

// writeCall holds a write's message and its reply in one allocation.
type writeCall struct {
	reply
	propose peer.Propose
}

// The following methods implement throttle.Write.

func (c *writeCall) Ref() region.Ref { return c.propose.Ref }
func (c *writeCall) Bytes() int64    { return c.bytes }
func (c *writeCall) Stale() bool     { return c.member.published.View().Admit(c.propose.Ref) != nil }
func (c *writeCall) Held()           { c.trace.Enter(phase.Throttle) }

func (c *writeCall) Send() bool {
	c.trace.Enter(phase.Raft)
	return c.member.send(&c.propose)
}

// traceCommitted tells the traces of a task's writes that these are committed. The peer cannot do
// so, because it reads no clock.
func traceCommitted(t apply.Task) {
	entries, ok := t.(*apply.Entries)
	if !ok {
		return
	}
	for _, waiter := range entries.Waiters {
		for _, r := range waiter.Replies {
			if call, ok := r.(*writeCall); ok {
				call.trace.Enter(phase.Apply)
			}
		}
	}
}
