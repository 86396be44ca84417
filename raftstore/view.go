package raftstore

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/traffic"
)

// Snapshot is a linearizable view of a region. The engine's view covers the whole store, so
// the reader must keep to the region's range.
type Snapshot struct {
	engine.Snapshot
	hooks *viewHooks
	view  *peer.View
	meter *traffic.Meter // nil: the rows do not count
	floor uint64
	reset uint64

	// Context, if not nil, stops iterators when it ends.
	Context context.Context
}

// viewHooks is what all views of a store call in it.
type viewHooks struct {
	suspect  func(region uint64, err error) (damaged bool)
	boundary func(cf engine.CF, key []byte) []byte

	readBytes atomic.Uint64
	deleted   deletedRanges
}

// newSnapshot returns the view of m's region in rows, which were taken under v.
func (s *Store) newSnapshot(m *member, v *peer.View, rows engine.Snapshot, o Read) *Snapshot {
	view := &Snapshot{Snapshot: rows, hooks: &s.viewHooks, view: v, floor: max(m.floor.Load(), m.recoveryFloor.Load()), reset: m.reset.Load()}
	if !o.ForWrite {
		view.meter = m.meter()
	}
	return view
}

// Region returns the descriptor as of the view.
func (s *Snapshot) Region() *metapb.Region { return s.view.Region }

// Term returns the term under which the view was taken.
func (s *Snapshot) Term() uint64 { return s.view.Term }

// unreadable turns the error for a damaged row into region.Busy. Damage must never look
// like a missing key: the client retries, and reaches another replica.
func (s *Snapshot) unreadable(err error) error {
	id := s.view.Region.Id
	if err == nil || !s.hooks.suspect(id, err) {
		return err
	}
	return &region.Busy{Region: id, Reason: "a row of this replica is damaged, and the region is being checked", RetryAfter: retryAfter}
}

// Get reads one key and counts it.
func (s *Snapshot) Get(cf engine.CF, key []byte) (value []byte, found bool, err error) {
	value, found, err = s.Snapshot.Get(cf, key)
	s.notePoint(cf, key)
	s.countRead(1, len(key)+len(value))
	return value, found, s.unreadable(err)
}

func (s *Snapshot) countRead(keys, bytes int) {
	if s.meter != nil {
		s.meter.Read(keys, bytes)
		s.hooks.readBytes.Add(uint64(bytes))
	}
}

// notePoint counts a read of one key toward a split by load.
func (s *Snapshot) notePoint(cf engine.CF, key []byte) {
	if s.meter.NextRead() && region.Contains(s.view.Region, key) {
		s.sample(cf, key, key)
	}
}

// sample adds a read to the region's sample. Its first key is a candidate for a split.
func (s *Snapshot) sample(cf engine.CF, first, last []byte) {
	s.meter.SampleRead(traffic.Span{First: s.hooks.boundary(cf, first), Last: last})
}

// Iterator returns an iterator that counts its rows as read load.
func (s *Snapshot) Iterator(cf engine.CF, o engine.IterOptions) engine.Iterator {
	if s.Context != nil {
		o.Stop = s.Context.Err
	}
	return &countedIterator{Iterator: s.Snapshot.Iterator(cf, o), of: s, cf: cf, reverse: o.Reverse}
}

// countedIterator counts the rows that it visits.
type countedIterator struct {
	engine.Iterator
	of          *Snapshot
	cf          engine.CF
	reverse     bool
	scans       bool // First was called
	sampled     bool
	from, to    []byte // the first and the current key of a sampled scan
	keys, bytes int
}

func (it *countedIterator) First() bool {
	it.scans, it.sampled = true, it.of.meter.NextRead()
	return it.count(it.Iterator.First())
}

// Seek is a read of its own outside a scan: the gets of transactions share an iterator. Like Get,
// it then counts even if it finds nothing.
func (it *countedIterator) Seek(key []byte) bool {
	found := it.count(it.Iterator.Seek(key))
	if !it.scans {
		it.of.notePoint(it.cf, key)
		if !found {
			it.keys++
			it.bytes += len(key)
		}
	}
	return found
}

func (it *countedIterator) Next() bool { return it.count(it.Iterator.Next()) }

func (it *countedIterator) count(ok bool) bool {
	if !ok {
		return false
	}
	it.keys++
	it.bytes += len(it.Key())
	if it.sampled {
		if it.from == nil {
			it.from = slices.Clone(it.Key())
		}
		it.to = append(it.to[:0], it.Key()...)
	}
	return true
}

func (it *countedIterator) Value() ([]byte, error) {
	value, err := it.Iterator.Value()
	it.bytes += len(value)
	return value, it.of.unreadable(err)
}

func (it *countedIterator) ValueLen() (int, error) {
	n, err := it.Iterator.ValueLen()
	return n, it.of.unreadable(err)
}

func (it *countedIterator) Err() error { return it.of.unreadable(it.Iterator.Err()) }

func (it *countedIterator) Close() error {
	it.of.countRead(it.keys, it.bytes)
	if it.from != nil {
		first, last := it.from, it.to
		if it.reverse {
			first, last = last, first
		}
		it.of.sample(it.cf, first, last)
	}
	return it.of.unreadable(it.Iterator.Close())
}
