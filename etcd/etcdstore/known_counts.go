package etcdstore

import (
	"sync"

	"github.com/flotillakv/flotilla/kv/client"
)

const maxKnownCounts = 512

// knownCounts remembers how many keys follow the latest pages. Every page of a list must count all
// remaining keys, and its revision may be too old for countedRanges. A client may send each page to
// another gateway, so a count also serves the pages after the next.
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

// nearest returns a known range that contains [from, to) and ends with it, with its number of keys in a
// state. Of the ranges whose changes since are in the state's tail, it takes the one that begins last.
func (k *knownCounts) nearest(st *state, from, to []byte) (known knownCount, found bool) {
	k.mu.Lock()
	for _, c := range k.counts {
		reaches := c.history == st.base.history.id && st.base.folded.revision <= c.revision && c.revision <= st.revision
		if reaches && c.to == string(to) && known.from <= c.from && c.from <= string(from) {
			known, found = c, true
		}
	}
	k.mu.Unlock()

	if found {
		known.follow(st)
	}
	return known, found
}

// follow counts the changes up to the revision of a state, whose base must not be later than k.
func (k *knownCount) follow(st *state) {
	for c := range st.changesAfter(k.revision) {
		if k.from <= string(c.row) && string(c.row) < k.to {
			k.keys += c.addedKeys()
		}
	}
}
