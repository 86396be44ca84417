package raw

import (
	"bytes"
	"math"
	"slices"
	"sync"

	"github.com/flotillakv/flotilla/engine"
)

// Bounds of the expiries in a span.
const (
	unknown = 0              // its rows have not been read
	never   = math.MaxUint64 // it has no row that expires
)

// Expiries knows for each span of a store's keys when its first value can expire, so that a
// Sweeper reads no rows before that time. It follows the engine's family Raw, on leaders and
// followers alike, and stores nothing: after a start or a snapshot, rows are read once.
type Expiries struct {
	mu    sync.Mutex
	spans []span // in order; the first begins at the empty key
}

var _ engine.Follower = (*Expiries)(nil)

// span is the keys from start to the next span. Only sweeps cut spans, at the bounds of regions.
type span struct {
	start    []byte
	earliest uint64 // no row expires before this time
	rested   uint64 // no sweep is due before this time
}

// NewExpiries returns the follower for an engine that nobody writes to yet.
func NewExpiries(e engine.Engine) *Expiries {
	view := e.Snapshot()
	defer view.Close()
	rows := view.Iterator(engine.Raw, engine.IterOptions{KeyOnly: true})
	all := span{earliest: unknown}
	if !rows.First() && rows.Err() == nil {
		all.earliest = never
	}
	_ = rows.Close() // a sweep reports the errors of unknown rows
	return &Expiries{spans: []span{all}}
}

// Applied implements engine.Follower. It ignores operations of other families.
func (x *Expiries) Applied(ops []engine.Op) {
	for i := range ops {
		if ops[i].CF != engine.Raw {
			continue
		}
		if expiry := expiryOf(ops[i].Value); expiry != never {
			x.mu.Lock()
			s := &x.spans[x.at(ops[i].Key)]
			s.earliest = min(s.earliest, expiry)
			x.mu.Unlock()
		}
	}
}

// Replaced implements engine.Follower.
func (x *Expiries) Replaced(from, to []byte) error {
	x.lower(from, to, unknown, 0)
	return nil
}

// Due reports whether [from, to) should be swept at a time.
func (x *Expiries) Due(from, to []byte, now uint64) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.ContainsFunc(x.over(from, to), func(s span) bool { return max(s.earliest, s.rested) <= now })
}

// forget makes [from, to) one span without expiries. The caller must then read its rows, and pass
// the result to lower. A concurrent write is either among those rows, or reaches Applied later.
func (x *Expiries) forget(from, to []byte) {
	x.mu.Lock()
	defer x.mu.Unlock()
	first, end := x.cut(from), len(x.spans)
	if len(to) > 0 {
		end = x.cut(to)
	}
	x.spans = slices.Delete(x.spans, first+1, end)
	x.spans[first].earliest, x.spans[first].rested = never, 0
}

// lower notes that a row in [from, to) may expire at earliest, and delays the next sweep until rested.
func (x *Expiries) lower(from, to []byte, earliest, rested uint64) {
	x.mu.Lock()
	defer x.mu.Unlock()
	spans := x.over(from, to)
	for i := range spans {
		spans[i].earliest, spans[i].rested = min(spans[i].earliest, earliest), max(spans[i].rested, rested)
	}
}

// at returns the index of the span that holds a key. REQUIRES: x.mu.
func (x *Expiries) at(key []byte) int {
	i, found := slices.BinarySearchFunc(x.spans, key, func(s span, key []byte) int { return bytes.Compare(s.start, key) })
	if found {
		return i
	}
	return i - 1
}

// over returns the spans that overlap [from, to); an empty to is unbounded. REQUIRES: x.mu.
func (x *Expiries) over(from, to []byte) []span {
	first := x.at(from)
	end := first + 1
	for end < len(x.spans) && (len(to) == 0 || bytes.Compare(x.spans[end].start, to) < 0) {
		end++
	}
	return x.spans[first:end]
}

// cut makes a span begin at key, and returns its index. REQUIRES: x.mu.
func (x *Expiries) cut(key []byte) int {
	i := x.at(key)
	if s := x.spans[i]; !bytes.Equal(s.start, key) {
		s.start = bytes.Clone(key)
		i++
		x.spans = slices.Insert(x.spans, i, s)
	}
	return i
}
