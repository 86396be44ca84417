package deletedruns

import (
	"sync"

	"github.com/google/btree"
)

// Table has the runs of one engine. Its methods may be called from any goroutine.
type Table struct {
	limit int // in bytes

	mu        sync.RWMutex
	runs      *btree.BTreeG[entry] // they do not overlap
	size      int
	additions uint64 // counts the scans that have added runs
	evictFrom string // where evict continues

	changes []change // that the engine is carrying out
	scans   []*Scan  // that may add runs

	changedBytes int // of those scans
}

// entry repeats the start of its run, so that a lookup allocates nothing.
type entry struct {
	from string
	run  *run
}

// NewTable returns a table whose runs take at most about limit bytes.
func NewTable(limit int) *Table {
	return &Table{limit: limit, runs: btree.NewG(16, func(a, b entry) bool { return a.from < b.from })}
}

// Bytes returns the memory of the runs.
func (t *Table) Bytes() int {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.size
}

// All following methods require t.mu.

func (t *Table) insert(r *run) {
	t.runs.ReplaceOrInsert(entry{r.from, r})
	t.size += r.size()
}

func (t *Table) remove(r *run) {
	t.runs.Delete(entry{from: r.from})
	t.size -= r.size()
}

// containing returns the run of a key, or nil.
func (t *Table) containing(key string) (found *run) {
	t.runs.DescendLessOrEqual(entry{from: key}, func(e entry) (more bool) {
		if key < e.run.to {
			found = e.run
		}
		return false
	})
	return found
}

// overlapping returns the runs that have some of the keys, in order.
func (t *Table) overlapping(keys span) (found []*run) {
	first := keys.from
	if r := t.containing(first); r != nil {
		first = r.from
	}

	t.runs.AscendGreaterOrEqual(entry{from: first}, func(e entry) (more bool) {
		if more = e.run.overlaps(keys); more {
			found = append(found, e.run)
		}
		return more
	})
	return found
}

// add inserts the parts of a run that no other covers. The others stay, because they serve the
// scans that have already begun.
func (t *Table) add(r *run) {
	from := r.from
	for _, known := range t.overlapping(r.span) {
		if from < known.from {
			t.insert(r.part(span{from, known.from}))
		}
		from = known.to
	}
	if from < r.to {
		t.insert(r.part(span{from, r.to}))
	}
}

// cut takes keys out of the runs.
func (t *Table) cut(keys span) {
	for _, r := range t.overlapping(keys) {
		t.remove(r)
		if r.cuts--; r.cuts < 0 {
			continue
		}

		if r.from < keys.from {
			t.insert(r.part(span{r.from, keys.from}))
		}
		if keys.to != "" && keys.to < r.to {
			t.insert(r.part(span{keys.to, r.to}))
		}
	}
}

// evict goes round the runs until they fit the limit. It drops those that no scan has skipped since
// its last turn.
func (t *Table) evict() {
	for t.size > t.limit {
		var unused *run
		t.runs.AscendGreaterOrEqual(entry{from: t.evictFrom}, func(e entry) (more bool) {
			if !e.run.used.Swap(false) {
				unused = e.run
			}
			return unused == nil
		})

		t.evictFrom = ""
		if unused != nil {
			t.remove(unused)
			t.evictFrom = unused.to
		}
	}
}
