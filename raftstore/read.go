package raftstore

import (
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Read holds the options of a read. With the zero value, the view shows every write
// acknowledged before the call.
type Read struct {
	// Index is the least log index that a replica must have applied. The region's leader has
	// named it for this read, so the replica need not ask the leader again. With
	// region.Ref.Stale, ReadByLease serves it even without a leader, and nothing waits for it.
	Index uint64

	// Fresh is called when everything acknowledged before the call has been applied here,
	// and before the view is taken. It may be called several times; the last call is the one
	// that belongs to the view. It must not block. May be nil.
	Fresh func()

	// ForWrite means that the view prepares a write. Its rows do not count as read.
	ForWrite bool

	// Trace, if not nil, is told what SubmitRead waits for.
	Trace *phase.Trace
}

// ReadByLease returns a view if this store holds the region's lease and has applied all
// committed entries, or if a replica or stale read has an Index that is applied. Otherwise the
// view is nil, and SubmitRead must ask the peer. The view must be closed.
func (s *Store) ReadByLease(ref region.Ref, o Read) (*Snapshot, error) {
	if o.Index != 0 && (ref.Replica || ref.Stale) {
		if snapshot := s.readAtIndex(ref, o); snapshot != nil {
			return snapshot, nil
		}
	}
	m, view, err := s.admitRead(ref)
	if err != nil {
		return nil, err
	}
	snapshot, _ := s.readByLease(m, view, o)
	return snapshot, nil
}

// SubmitRead calls done once, now or later, with a view that shows every write acknowledged
// before the call, or with an error. done may run on any goroutine and must not block. The
// view must be closed.
func (s *Store) SubmitRead(ref region.Ref, o Read, done func(*Snapshot, error)) {
	s.submitRead(&readCall{store: s, ref: ref, read: o, done: done}, false)
}

func (s *Store) admitRead(ref region.Ref) (*member, *peer.View, error) {
	m, err := s.locate(ref)
	if err != nil {
		return nil, nil, err
	}
	view := m.published.View()
	return m, view, withSiblings(s.index, view.AdmitRead(ref))
}

// submitRead takes a view at once, by lease, or asks the peer when it may be taken. With
// insist a quorum is asked even if that wakes the region.
func (s *Store) submitRead(call *readCall, insist bool) {
	m, view, err := s.admitRead(call.ref)
	if err != nil {
		call.done(nil, err)
		return
	}
	snapshot, index := s.readByLease(m, view, call.read)
	if snapshot != nil {
		call.done(snapshot, nil)
		return
	}
	if !m.pending.addRead(int64(s.config.PeerPendingReads)) {
		s.metrics.busy.WithLabelValues("reads").Inc()
		call.done(nil, &region.Busy{Region: call.ref.Region, Reason: "too many reads wait in the region", RetryAfter: retryAfter})
		return
	}
	s.counters.peerReads.Add(1)
	call.member, call.leased = m, index != 0
	if call.leased {
		call.read.Trace.Enter(phase.Apply)
	} else {
		call.read.Trace.Enter(phase.ReadIndex)
	}
	if view.Role != raft.Leader {
		index = call.read.Index
	}
	if !m.send(&peer.Read{Ref: call.ref, Index: index, Insist: insist, Reply: call}) {
		call.AnswerRead(nil, s.stopping())
	}
}

// readByLease returns a view, or nil if another leader may have acknowledged writes. The
// order matters: the lease, the committed index, the applied index, Fresh, the view, and
// the lease again. Only the second check proves that the lease held when the view was
// taken.
//
// The view must show all entries committed before the call, because another replica may
// have shown them already. If they are not applied yet and the lease holds, readByLease
// returns the index to wait for.
func (s *Store) readByLease(m *member, v *peer.View, o Read) (snapshot *Snapshot, index uint64) {
	if !v.MayRead(s.now()) {
		return nil, 0
	}
	committed := m.published.Committed()
	if m.published.Applied() < committed {
		if s.stillLeased(m, v) {
			return nil, committed
		}
		return nil, 0
	}
	view := s.takeView(o)
	if s.stillLeased(m, v) {
		s.counters.leaseReads.Add(1)
		s.metrics.leaseReads.Inc()
		return s.newSnapshot(m, v, view, o), 0
	}
	view.Close()
	return nil, 0
}

func (s *Store) stillLeased(m *member, v *peer.View) bool {
	return m.published.View() == v && v.MayRead(s.now())
}

// takeView takes the engine's view. REQUIRES: everything acknowledged before the call is
// applied.
func (s *Store) takeView(o Read) engine.Snapshot {
	if o.Fresh != nil {
		o.Fresh()
	}
	return s.options.Engine.Snapshot()
}

// finishRead takes the view after the peer has confirmed the leader and the engine has
// caught up. It returns nil if the region has changed since, or if its version differs from
// the request's; the read then starts again.
func (s *Store) finishRead(call *readCall, as *peer.View) *Snapshot {
	view := s.takeView(call.read)
	if now := call.member.published.View(); now.Installing || now.Region != as.Region ||
		region.EpochOf(now.Region).Version != call.ref.Epoch.Version {
		view.Close()
		return nil
	}
	path, seen := &s.counters.quorumReads, s.metrics.quorumRead
	switch {
	case call.leased:
		path, seen = &s.counters.leaseReads, s.metrics.leaseReads
	case as.Role != raft.Leader:
		path, seen = &s.counters.replicaReads, s.metrics.replicaReads
	}
	path.Add(1)
	seen.Inc()
	return s.newSnapshot(call.member, as, view, call.read)
}

// readCall is a read that goes through the peer, and then continues in the store.
type readCall struct {
	store  *Store
	ref    region.Ref
	read   Read
	done   func(*Snapshot, error)
	member *member
	leased bool // only waits for the engine
}

// AnswerRead implements peer.ReadReply.
func (c *readCall) AnswerRead(v *peer.View, err error) {
	s := c.store
	c.member.pending.removeRead()
	c.read.Trace.Enter(phase.Worker)
	if err != nil && !errors.Is(err, peer.ErrLeaseRenewed) {
		c.done(nil, withSiblings(s.index, err))
		return
	}
	if err == nil {
		if snapshot := s.finishRead(c, v); snapshot != nil {
			c.done(snapshot, nil)
			return
		}
	}
	s.submitRead(c, true) // once more
}
