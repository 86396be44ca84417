package expiry

import (
	"bytes"

	"github.com/flotillakv/flotilla/internal/base"
)

// A pass over the index merges spans when it is three quarters full. If it is still half full
// afterwards, the width grows by widthFactor.
//
// Neighbours in the index need not be close: all of "data/" lies between "cache/z" and "lock/a". So
// a pass counts the keys in the engine, and merges only the spans within one width.
const (
	widthFactor = 4
	maxWidth    = 1 << 20
)

// mergeSpans does a step of a pass, and reports whether one was needed.
func (e *Expirer) mergeSpans() bool {
	x := e.o.Index
	state := x.state()
	if e.mergeFrom == nil && state.bytes < x.limit/4*3 {
		if state.bytes < x.limit/16 && state.width > minWidth {
			x.setWidth(state.width / widthFactor)
		}
		return false
	}

	for read := 0; read < stepKeys; read += state.width {
		first := x.nextNarrow(e.mergeFrom)
		if first == nil {
			e.mergeFrom = nil
			if x.state().bytes > x.limit/2 {
				x.setWidth(min(state.width*widthFactor, maxWidth))
			}
			break
		}

		// Any merge is safe, so an error only makes this one smaller.
		last, count, err := e.visit(first, nil, state.width, func([]byte, uint64) {})
		if count < state.width && err == nil {
			last = nil // the spans of keys that are gone may follow
		} else if count == 0 {
			last = first
		}
		x.merge(first, last, count)
		e.mergeFrom = base.NextKey(first)
	}
	return true
}

func (x *Index) setWidth(width int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.width = width
}

// nextNarrow returns the first key of the next span that is worth merging, or nil.
func (x *Index) nextNarrow(from []byte) (first []byte) {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.byKey.AscendGreaterOrEqual(&span{first: from}, func(s *span) bool {
		if s.keys <= x.width/2 || bytes.Equal(s.first, s.last) {
			first = s.first
		}
		return first == nil
	})
	return first
}

// merge replaces the spans within [first, last] by one of so many keys. A nil last is the end.
func (x *Index) merge(first, last []byte, keys int) {
	x.mu.Lock()
	defer x.mu.Unlock()

	var within []*span
	x.byKey.AscendGreaterOrEqual(&span{first: first}, func(s *span) bool {
		if last != nil && bytes.Compare(s.last, last) > 0 {
			return false
		}
		within = append(within, s)
		return len(within) < stepKeys // apply waits for the mutex
	})
	if len(within) < 2 {
		return
	}

	merged := &span{first: first, last: first, due: never}
	for _, s := range within {
		x.remove(s)
		merged.absorb(s)
	}
	merged.first, merged.keys = within[0].first, keys
	x.insert(merged)
}
