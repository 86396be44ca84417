package logstore

import (
	"sort"
	"sync"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
)

// Region is the log and the durable state of one region, as far as Write has made them
// durable. All methods may be called from any goroutine. A Region that was destroyed is
// empty and stays so; its id may be used again by another Region.
type Region struct {
	id    uint64
	store *Store

	mu    sync.RWMutex
	hard  hardState
	marks []mark // sorted by key

	// The log is compacted up to truncated; entries holds the rest.
	//
	// INVARIANT: entries.base == truncated.index+1, outside of recovery.
	// INVARIANT: the segments of entries do not fall with the index, because an
	// entry is always written after the one before it.
	truncated struct{ index, term uint64 }
	entries   window[position]
	bytes     int64 // of entries
	terms     []termRun

	// cached are the newest entries, in memory: a suffix of the log.
	cached window[*eraftpb.Entry]

	// The segments in which the states above were last written.
	hardSegment, truncatedSegment uint64
}

// position is the location and the checksum of an entry.
type position struct {
	segment, offset, length, sum uint32
}

// termRun says that the entries from first on are of term, up to the next run.
type termRun struct{ first, term uint64 }

// mark is a value set by Group.SetState.
type mark struct {
	key     byte
	value   []byte
	segment uint64
}

func newRegion(id uint64, s *Store, segment uint64) *Region {
	r := &Region{id: id, store: s, truncatedSegment: segment, hardSegment: segment}
	r.entries.reset(1)
	return r
}

// ID returns the region's id.
func (r *Region) ID() uint64 { return r.id }

// HardState returns the last hard state written, or zero if there is none.
func (r *Region) HardState() eraftpb.HardState {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return eraftpb.HardState{Term: r.hard.term, Vote: r.hard.vote, Commit: r.hard.commit}
}

// FirstIndex returns the index of the first entry, or where it would be.
func (r *Region) FirstIndex() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.truncated.index + 1
}

// LastIndex returns the index of the last entry; FirstIndex-1 if there is none.
func (r *Region) LastIndex() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.last()
}

// TruncatedIndex returns the index up to which the log was compacted.
func (r *Region) TruncatedIndex() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.truncated.index
}

// TruncatedTerm returns the term of the entry at TruncatedIndex.
func (r *Region) TruncatedTerm() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.truncated.term
}

// Bytes returns the size of the entries in the segments.
func (r *Region) Bytes() int64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.bytes
}

// State returns a mark set by SetState, nil if there is none. It must not be changed.
func (r *Region) State(key byte) []byte {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if i, ok := r.mark(key); ok {
		return r.marks[i].value
	}
	return nil
}

// Term returns the term of an entry from TruncatedIndex to LastIndex.
func (r *Region) Term(index uint64) (uint64, error) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	switch {
	case index < r.truncated.index:
		return 0, raft.ErrCompacted
	case index == r.truncated.index:
		return r.truncated.term, nil
	case index > r.last():
		return 0, raft.ErrUnavailable
	}
	return r.term(index), nil
}

func (r *Region) last() uint64 { return r.entries.end() - 1 }

// term returns the term of an existing entry.
func (r *Region) term(index uint64) uint64 {
	after := sort.Search(len(r.terms), func(i int) bool { return r.terms[i].first > index })
	return r.terms[after-1].term
}

func (r *Region) mark(key byte) (i int, found bool) {
	i = sort.Search(len(r.marks), func(i int) bool { return r.marks[i].key >= key })
	return i, i < len(r.marks) && r.marks[i].key == key
}

// apply publishes one record that lies in a group whose first byte is at offset of
// segment. It returns the change in cached bytes.
//
// Replay may begin in the middle of history, with records about entries that
// were purged: it then sees gaps, which the records that allowed the purge close
// again. Recovery checks at its end that they did.
func (r *Region) apply(rec *record, segment uint64, offset int64) (cachedBytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch rec.kind {
	case entriesAppended:
		return r.append(rec, segment, offset)
	case hardStateSet:
		r.hard, r.hardSegment = rec.hard, segment
	case stateSet:
		r.setMark(rec.key, rec.value, segment)
	case stateDeleted:
		if i, ok := r.mark(rec.key); ok {
			r.marks = append(r.marks[:i:i], r.marks[i+1:]...)
		}
	case compacted:
		return r.compact(rec.index, rec.term, segment)
	case begun:
		return r.begin(rec.index, rec.term, segment)
	case destroyed:
		return r.destroy()
	}
	return 0
}

func (r *Region) append(rec *record, segment uint64, offset int64) (cachedBytes int64) {
	if rec.first < r.entries.base || rec.first > r.entries.end() {
		r.entries.reset(rec.first)
		r.terms, r.bytes = nil, 0
	} else {
		r.bytes -= bytesOf(r.entries.slice(rec.first, r.entries.end()))
		r.entries.cutBack(rec.first)
		kept := sort.Search(len(r.terms), func(i int) bool { return r.terms[i].first >= rec.first })
		r.terms = r.terms[:kept]
	}
	for i, p := range rec.places {
		if n := len(r.terms); n == 0 || r.terms[n-1].term != p.term {
			r.terms = append(r.terms, termRun{first: rec.first + uint64(i), term: p.term})
		}
		r.entries.items = append(r.entries.items, position{
			segment: uint32(segment),
			offset:  uint32(offset) + p.offset,
			length:  p.length,
			sum:     p.sum,
		})
		r.bytes += int64(p.length)
	}
	return r.cache(rec)
}

func (r *Region) compact(index, term uint64, segment uint64) (cachedBytes int64) {
	if index < r.truncated.index {
		return 0
	}
	if index >= r.entries.end() {
		return r.begin(index, term, segment)
	}
	r.bytes -= bytesOf(r.entries.slice(r.entries.base, max(index+1, r.entries.base)))
	r.entries.cutFront(index + 1)
	r.cutTerms()
	r.truncated.index, r.truncated.term, r.truncatedSegment = index, term, segment
	return -r.cutCache(r.cached.base, r.entries.base)
}

func (r *Region) begin(index, term uint64, segment uint64) (cachedBytes int64) {
	r.entries.reset(index + 1)
	r.terms, r.bytes = nil, 0
	r.truncated.index, r.truncated.term, r.truncatedSegment = index, term, segment
	return -r.cutCache(r.cached.base, r.cached.end())
}

func (r *Region) destroy() (cachedBytes int64) {
	cachedBytes = -r.cutCache(r.cached.base, r.cached.end())
	r.hard, r.marks, r.terms = hardState{}, nil, nil
	r.truncated.index, r.truncated.term = 0, 0
	r.entries.reset(1)
	r.bytes = 0
	return cachedBytes
}

func bytesOf(entries []position) (bytes int64) {
	for _, p := range entries {
		bytes += int64(p.length)
	}
	return bytes
}

// cutTerms drops the runs of entries that are gone.
func (r *Region) cutTerms() {
	if len(r.entries.items) == 0 {
		r.terms = nil
		return
	}
	after := sort.Search(len(r.terms), func(i int) bool { return r.terms[i].first > r.entries.base })
	r.terms = append(r.terms[:0], r.terms[after-1:]...)
	r.terms[0].first = r.entries.base
}

func (r *Region) setMark(key byte, value []byte, segment uint64) {
	m := mark{key: key, value: append([]byte{}, value...), segment: segment}
	i, found := r.mark(key)
	if found {
		r.marks[i] = m
		return
	}
	r.marks = append(r.marks, mark{})
	copy(r.marks[i+1:], r.marks[i:])
	r.marks[i] = m
}

// firstSegment returns the segment of the oldest live entry.
func (r *Region) firstSegment() (segment uint64, ok bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if len(r.entries.items) == 0 {
		return 0, false
	}
	return uint64(r.entries.items[0].segment), true
}

// stateSegment returns the oldest segment in which a state of the region was last written.
func (r *Region) stateSegment() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	oldest := min(r.hardSegment, r.truncatedSegment)
	for _, m := range r.marks {
		oldest = min(oldest, m.segment)
	}
	return oldest
}

// carry adds all states of the region to a group, as they are.
func (r *Region) carry(g *Group) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	g.Compact(r.id, r.truncated.index, r.truncated.term)
	g.add(op{kind: hardStateSet, region: r.id, hard: r.hard})
	for _, m := range r.marks {
		g.SetState(r.id, m.key, m.value)
	}
}
