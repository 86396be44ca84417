package topology

import "sync/atomic"

// ring holds the newest changes, limited in number and in size. It has one writer at a time, and
// any number of readers, which take no lock and so cannot delay the writer.
type ring struct {
	slots    []atomic.Pointer[change] // by revision, modulo their number
	maxBytes int
	bytes    int // only for the writer

	first   uint64                      // the revision before the first change
	head    atomic.Uint64               // the newest revision
	tail    atomic.Uint64               // the newest revision that was dropped, or first
	dropped [lastKind + 1]atomic.Uint64 // the same for each kind, or 0
	newest  [lastKind + 1]atomic.Uint64 // the newest revision of each kind, or 0
}

func newRing(first uint64, changes, bytes int) *ring {
	r := &ring{slots: make([]atomic.Pointer[change], changes), maxBytes: bytes, first: first}
	r.head.Store(first)
	r.tail.Store(first)
	return r
}

func (r *ring) slot(revision uint64) *atomic.Pointer[change] {
	return &r.slots[revision%uint64(len(r.slots))]
}

// append gives a change the next revision, and drops the oldest changes to fit it in.
func (r *ring) append(c *change) {
	head := r.head.Load()
	r.bytes += c.size
	for tail := r.tail.Load(); tail < head && (head-tail == uint64(len(r.slots)) || r.bytes > r.maxBytes); tail++ {
		oldest := r.slot(tail + 1).Load()
		r.bytes -= oldest.size
		r.dropped[oldest.kind].Store(oldest.revision) // first, for a reader that misses the change
		r.tail.Store(oldest.revision)
		r.slot(oldest.revision).Store(nil)
	}
	c.revision = head + 1
	r.slot(c.revision).Store(c)
	r.head.Store(c.revision)
	r.newest[c.kind].Store(c.revision)
}

// continues reports whether the ring has all changes of some kinds after a revision. Other kinds
// do not count, so a flood of changes of regions costs a watcher of stores nothing.
func (r *ring) continues(after uint64, kinds kindSet) bool {
	return r.first <= after && after <= r.head.Load() && !anyAfter(&r.dropped, after, kinds)
}

// endsAt reports whether a revision is of this ring, and no change of some kinds follows it.
func (r *ring) endsAt(revision uint64, kinds kindSet) bool {
	return !anyAfter(&r.newest, revision, kinds) && r.continues(revision, kinds)
}

func anyAfter(byKind *[lastKind + 1]atomic.Uint64, revision uint64, kinds kindSet) bool {
	for k := lastKind; k > 0; k-- {
		if kinds.has(k) && byKind[k].Load() > revision {
			return true
		}
	}
	return false
}

// read returns the changes of some kinds after a revision, until they fill a message, and the
// revision that they lead to. It reports false if some of them are lost.
func (r *ring) read(after uint64, kinds kindSet, maxBytes int) (found []*change, upTo uint64, ok bool) {
	if !r.continues(after, kinds) {
		return nil, 0, false
	}
	upTo = max(after, r.tail.Load())
	for head, bytes := r.head.Load(), 0; upTo < head && bytes < maxBytes; upTo++ {
		if c := r.slot(upTo + 1).Load(); c != nil && c.revision == upTo+1 && kinds.has(c.kind) {
			found, bytes = append(found, c), bytes+c.size
		}
	}
	return found, upTo, r.continues(after, kinds) // the writer may have overtaken this reader
}
