package expiry

import (
	"bytes"
	"container/heap"
	"math"
	"sync"

	"github.com/google/btree"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

const (
	// IndexBytes is the usual limit of an index. It holds about 100,000 spans of short keys.
	IndexBytes = 16 << 20

	// minWidth is the number of keys in a span while memory suffices. Reading them costs about as
	// much as three seeks.
	minWidth = 32

	// A span that may have grown to this many times the width is read at once, which divides it.
	maxGrowth = 8

	never = math.MaxUint64
)

// Index knows when and where a store's keys may be due. It is safe for concurrent use.
//
// A put with a deadline gets a span of its own, unless one contains its key. When memory runs short,
// neighbouring spans are merged. So more deadlines cost more reading for each expiry, instead of more
// memory: among ten million, the store reads some hundred keys to find one that is due.
type Index struct {
	limit int

	mu      sync.Mutex
	byKey   *btree.BTreeG[*span] // they do not overlap
	byTime  spanHeap
	bytes   int
	width   int // the number of keys that a scan or a merge puts in one span
	backlog backlog
	probe   span      // saves a search an allocation
	waiter  env.Event // of an Expirer that has nothing to do, or nil
}

// NewIndex returns an empty index that keeps to about limit bytes.
func NewIndex(limit int) *Index {
	less := func(a, b *span) bool { return bytes.Compare(a.first, b.first) < 0 }
	return &Index{limit: limit, width: minWidth, byKey: btree.NewG(32, less)}
}

// Follow returns an engine whose changes keep x up to date.
func (x *Index) Follow(e engine.Engine) engine.Engine {
	x.readLater(unread{})

	return engine.Wrap(e, engine.Hooks{
		AfterWrite: func(b *engine.Batch) { x.applied(b.Ops()) },
		AfterIngest: func(cf engine.CF, from, to []byte) {
			if cf == engine.Write {
				x.readLater(unread{from: bytes.Clone(from), to: bytes.Clone(to)})
			}
		},
	})
}

func (x *Index) applied(ops []engine.Op) {
	for i := range ops {
		if ops[i].CF != engine.Write {
			continue
		}
		if key, deadline := mvcc.DeadlineOf(ops[i].Key, ops[i].Value); deadline != 0 {
			x.Note(key, deadline)
		}
	}
}

// Note records that a key may be due at a time. It keeps no reference to the key.
func (x *Index) Note(key []byte, due uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()

	s := x.floor(key)
	if s != nil && bytes.Compare(key, s.last) <= 0 {
		s.keys++
		if s.keys > maxGrowth*x.width && !bytes.Equal(s.first, s.last) {
			due = 0
		}
		if due < s.due {
			s.due = due
			heap.Fix(&x.byTime, s.position)
		}
		return
	}

	key = bytes.Clone(key)
	own := &span{first: key, last: key, due: due, keys: 1}
	if x.bytes >= x.limit {
		// Merging has not kept up, so the key joins a neighbour. Any number of keys may lie between the
		// two, and they must be read before the deadline is near.
		if s == nil {
			s, _ = x.byKey.Min()
		}
		x.remove(s)
		own.absorb(s)
		own.due = 0
	}
	x.insert(own)
}

// add takes over a span, and merges it with those that it overlaps.
func (x *Index) add(s *span) {
	x.mu.Lock()
	defer x.mu.Unlock()

	for {
		other := x.floor(s.last)
		if other == nil || bytes.Compare(other.last, s.first) < 0 {
			break
		}
		x.remove(other)
		s.absorb(other)
	}
	x.insert(s)
}

// takeDue removes and returns the earliest span, or nil if none is due. The caller must return it, or
// read its rows from a later view. A concurrent write is then either among those rows, or reaches
// Note afterwards.
func (x *Index) takeDue(now uint64) *span {
	x.mu.Lock()
	defer x.mu.Unlock()

	if len(x.byTime) == 0 || x.byTime[0].due > now {
		return nil
	}
	s := x.byTime[0]
	x.remove(s)
	return s
}

// indexState describes an index at one moment.
type indexState struct {
	earliest             uint64
	bytes, width, unread int
}

func (x *Index) state() indexState {
	x.mu.Lock()
	defer x.mu.Unlock()

	state := indexState{earliest: never, bytes: x.bytes, width: x.width, unread: len(x.backlog)}
	if len(x.byTime) > 0 {
		state.earliest = x.byTime[0].due
	}
	return state
}

// whileEmpty returns nil if the index has work, and otherwise an event for the moment it gets some.
func (x *Index) whileEmpty(e env.Env) env.Event {
	x.mu.Lock()
	defer x.mu.Unlock()

	if len(x.byTime) > 0 || len(x.backlog) > 0 {
		return nil
	}
	x.waiter = env.NewEvent(e)
	return x.waiter
}

// The remaining methods require x.mu.

// floor returns the last span that begins at or before a key, or nil.
func (x *Index) floor(key []byte) (found *span) {
	x.probe.first = key
	x.byKey.DescendLessOrEqual(&x.probe, func(s *span) bool {
		found = s
		return false
	})
	x.probe.first = nil
	return found
}

func (x *Index) insert(s *span) {
	x.byKey.ReplaceOrInsert(s)
	heap.Push(&x.byTime, s)
	x.bytes += s.size()
	x.wake()
}

func (x *Index) remove(s *span) {
	x.byKey.Delete(s)
	heap.Remove(&x.byTime, s.position)
	x.bytes -= s.size()
}

func (x *Index) wake() {
	if x.waiter != nil {
		x.waiter.Wake()
		x.waiter = nil
	}
}
