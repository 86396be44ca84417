package txn

import (
	"bytes"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

// keyspaceTimes keeps a timestamp that only grows for each keyspace, and for each range between two
// keyspaces. Its ranges are encoded keys, like those of regions, and an empty upper bound is the end.
//
// It guarantees that after raise has returned for a range, max returns at least that timestamp for
// every range that shares a key with it. That holds however the catalog changes, and however old
// the store's copy is: the catalog only decides which keys share a timestamp.
//
// The methods take a lock and allocate only once after each change of the catalog.
type keyspaceTimes struct {
	catalog func() *keyspace.Index // returns nil if the store has none

	mu      sync.Mutex                // held while the partition is replaced
	current atomic.Pointer[partition] // nil while the partition is replaced
}

// partition divides all keys at the bounds of the keyspaces of one catalog.
type partition struct {
	catalog *keyspace.Index
	bounds  [][]byte        // sorted
	times   []atomic.Uint64 // times[i] covers the keys from bounds[i-1] up to bounds[i]
}

func newKeyspaceTimes(catalog func() *keyspace.Index) *keyspaceTimes {
	t := &keyspaceTimes{catalog: catalog}
	t.current.Store(newPartition(nil))
	return t
}

func newPartition(catalog *keyspace.Index) *partition {
	p := &partition{catalog: catalog}
	if catalog != nil {
		p.bounds = catalog.Bounds()
	}
	p.times = make([]atomic.Uint64, len(p.bounds)+1)
	return p
}

// raise raises the timestamp of every keyspace that [from, to) touches.
func (t *keyspaceTimes) raise(from, to []byte, at uint64) {
	for {
		p := t.partition()
		times := p.overlapping(from, to)
		for i := range times {
			raise(&times[i], at)
		}

		// If p has been withdrawn meanwhile, its successor may have copied the old timestamps.
		if t.current.Load() == p {
			return
		}
	}
}

// max returns the largest timestamp of the keyspaces that [from, to) touches.
func (t *keyspaceTimes) max(from, to []byte) uint64 { return t.partition().max(from, to) }

// hasKeyspaces reports whether the catalog divides the keys at all.
func (t *keyspaceTimes) hasKeyspaces() bool { return len(t.partition().bounds) > 0 }

// partition returns the partition of the current catalog.
func (t *keyspaceTimes) partition() *partition {
	if p := t.current.Load(); p != nil && p.catalog == t.catalog() {
		return p
	}
	return t.repartition()
}

// repartition gives each range of a new catalog the largest timestamp that any of its keys had.
func (t *keyspaceTimes) repartition() *partition {
	t.mu.Lock()
	defer t.mu.Unlock()
	old, catalog := t.current.Load(), t.catalog()
	if old.catalog == catalog {
		return old
	}

	// The old partition is withdrawn before it is copied, so that raise notices if it came too late.
	next := newPartition(catalog)
	t.current.Store(nil)
	var from []byte
	for i, to := range next.bounds {
		next.times[i].Store(old.max(from, to))
		from = to
	}
	next.times[len(next.bounds)].Store(old.max(from, nil))

	t.current.Store(next)
	return next
}

// overlapping returns the timestamps that cover [from, to).
func (p *partition) overlapping(from, to []byte) []atomic.Uint64 {
	first := sort.Search(len(p.bounds), func(i int) bool { return bytes.Compare(p.bounds[i], from) > 0 })
	last := first
	for last < len(p.bounds) && (len(to) == 0 || bytes.Compare(p.bounds[last], to) < 0) {
		last++
	}
	return p.times[first : last+1]
}

func (p *partition) max(from, to []byte) (largest uint64) {
	times := p.overlapping(from, to)
	for i := range times {
		largest = max(largest, times[i].Load())
	}
	return largest
}
