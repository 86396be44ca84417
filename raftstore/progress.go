package raftstore

import (
	"iter"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// The functions of this file use only what peers have published, so no region wakes for them.

// Progress returns the progress of this store's replica of a region.
func (s *Store) Progress(id uint64) (_ region.Progress, found bool) {
	if m := s.router.find(id); m != nil {
		return m.progress()
	}
	return region.Progress{}, false
}

// AllProgress yields the progress of every replica that knows its region, in no particular order.
func (s *Store) AllProgress() iter.Seq[region.Progress] {
	return func(yield func(region.Progress) bool) {
		for m := range s.router.all() {
			if p, found := m.progress(); found && !yield(p) {
				return
			}
		}
	}
}

func (m *member) progress() (_ region.Progress, found bool) {
	v := m.published.View()
	p := region.Progress{Region: v.Region, Leader: v.Leader, Leads: v.Role == raft.Leader}
	if v.Readable() {
		p.Applied = m.published.Applied()
	}
	return p, v.Present()
}

// Leased returns a region's descriptor, and a committed index that covers every write which any
// store has acknowledged in its range before the call. It returns nil unless this store holds the
// region's lease.
func (s *Store) Leased(id uint64) (_ *metapb.Region, committed uint64) {
	m, err := s.locate(region.Ref{Region: id})
	if err != nil {
		return nil, 0
	}
	v := m.published.View()
	if !v.Readable() || !s.leased(v) {
		return nil, 0
	}
	if committed = m.published.Committed(); m.published.View() != v {
		return nil, 0
	}
	return v.Region, committed
}

// LeasedIn reports whether this store leads a region in a term and with the version of ref, and holds
// its lease. No other store can then have acknowledged a write in the region's range since that term began.
func (s *Store) LeasedIn(ref region.Ref, term uint64) bool {
	m, err := s.locate(ref)
	if err != nil {
		return false
	}
	v := m.published.View()
	return v.Term == term && v.Serves(ref) && s.leased(v) && m.published.View() == v
}

func (s *Store) leased(v *peer.View) bool {
	now := s.now()
	return v.MayRead(now) || v.Vouched(now, s.peerConfig.Lease, s.liveness.Stores())
}

// readAtIndex returns a view if the replica has applied o.Index, and otherwise nil. It needs no
// leader. The second look at the peer's view excludes a snapshot, a split, a merge or a removal that
// changes the rows meanwhile (floor.go).
func (s *Store) readAtIndex(ref region.Ref, o Read) *Snapshot {
	m, err := s.locate(ref)
	if err != nil {
		return nil
	}
	v := m.published.View()
	if !v.Serves(ref) || m.published.Applied() < o.Index {
		return nil
	}
	rows := s.takeView(o)
	if m.published.View() != v {
		rows.Close()
		return nil
	}
	s.counters.replicaReads.Add(1)
	s.metrics.replicaReads.Inc()
	return s.newSnapshot(m, v, rows, o)
}
