package etcdstore

import (
	"cmp"
	"sync"

	"github.com/flotillakv/flotilla/kv/client"
)

const maxKnownCounts = 512

// knownCounts remembers how many keys follow the latest pages. Every page of a list must count all
// remaining keys, which would otherwise take quadratic time. A client may send each page to another
// gateway, so a count also serves the pages after the next.
type knownCounts struct {
	mu     sync.Mutex
	counts []knownCount // the newest last
}

type knownCount struct {
	history  client.Timestamp
	revision int64
	from, to string
	keys     int
}

// add records the number of keys in a range of a committed state.
func (k *knownCounts) add(st *state, from, to []byte, keys int) {
	k.mu.Lock()
	defer k.mu.Unlock()

	if len(k.counts) == maxKnownCounts {
		k.counts = k.counts[1:]
	}
	k.counts = append(k.counts, knownCount{st.base.history.id, st.revision, string(from), string(to), keys})
}

// nearest returns a known range that contains [from, to) and ends with it. It prefers the revisions
// that need the fewest folded entries to reach st, and among those the range that begins last.
func (k *knownCounts) nearest(st *state, from, to []byte) (known knownCount, found bool) {
	k.mu.Lock()
	defer k.mu.Unlock()

	folded := st.base.folded.revision
	for _, c := range k.counts {
		if c.history != st.base.history.id || c.revision > st.revision || c.to != string(to) || c.from > string(from) {
			continue
		}

		newer := cmp.Compare(min(c.revision, folded), min(known.revision, folded))
		if newer > 0 || newer == 0 && c.from >= known.from {
			known, found = c, true
		}
	}
	return known, found
}

// recallCount returns the nearest known range with its number of keys at the reader's revision. It
// gives up if the changes since then cannot be read, or are more work than counting the keys again.
// A write does not read them, because its round would wait behind the watches that catch up.
func (r keyReader) recallCount(from, to []byte) (known knownCount, found bool) {
	s, st := r.store, r.at
	if known, found = s.counts.nearest(st, from, to); !found {
		return known, false
	}

	folded, budget := st.base.folded.revision, known.keys*rowOverhead
	for known.revision < folded {
		if r.batch != nil || int(folded-known.revision)*rowOverhead > budget {
			return known, false
		}

		err := s.readJournal(r.ctx, st, known.revision+1, func(e *entry) (more bool, _ error) {
			for _, c := range e.changes {
				known.adjust(c)
			}
			known.revision, budget = e.to.revision, budget-e.size
			return known.revision < folded && budget > 0, nil
		})
		if err != nil {
			return known, false
		}
	}

	for c := range st.changesAfter(known.revision) {
		known.adjust(c)
	}
	return known, true
}

// adjust counts a change, if it follows the revision and is in the range.
func (k *knownCount) adjust(c *change) {
	switch {
	case c.revision <= k.revision || string(c.row) < k.from || string(c.row) >= k.to:
	case c.previous == nil:
		k.keys++
	case c.value == nil:
		k.keys--
	}
}
