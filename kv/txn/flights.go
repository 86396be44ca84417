package txn

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// flights are the writes whose commit time the store has calculated, until their outcome is
// known. Neither the engine nor the locks in memory show them yet, so a reader at or above
// that time must wait for them. The deletion of a range is a flight too.
//
// A writer enters the table and reads the largest read time under one mutex. A reader raises
// the largest read time first and looks at the table second. So the reader finds the flight,
// or the commit time is above the read.
type flights struct {
	env   env.Env
	reads *memlock.Table // has the largest read time

	mu       sync.Mutex
	byKey    map[string]*flight   // by user key; a latch allows one flight for each
	byRegion map[uint64][]*flight // for reads of ranges
	deleting []*flight            // the deletions of ranges, for reads of keys

	unrecorded atomic.Uint64 // the latest reset time that this store could not write
}

// flight is one write in flight.
type flight struct {
	table  *flights
	region uint64
	keys   []percolator.Key // sorted
	commit uint64

	deletes *engine.Range // of user keys, if the write deletes a range; it has no keys then

	overdue bool // a round of closing has waited for it in vain; only rounds use this

	place   int // in its region's list; -1 after its end
	waiting []env.Event
}

func newFlights(e env.Env, reads *memlock.Table) *flights {
	return &flights{env: e, reads: reads, byKey: map[string]*flight{}, byRegion: map[uint64][]*flight{}}
}

// begin returns a flight whose commit time is at least least, and above every read so far.
// REQUIRES: the keys are latched until the flight has ended.
func (t *flights) begin(region uint64, keys []percolator.Key, least uint64) *flight {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := &flight{table: t, region: region, keys: keys, commit: max(least, t.reads.LargestRead()+1), place: len(t.byRegion[region])}
	t.byRegion[region] = append(t.byRegion[region], f)
	for _, k := range keys {
		t.byKey[string(k.User)] = f
	}
	return f
}

// beginDeletion returns a flight at a time for a range of user keys. It also returns a reset time,
// which is at least that time, and above every read so far.
func (t *flights) beginDeletion(region uint64, users engine.Range, at uint64) (f *flight, resetTime uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f = &flight{table: t, region: region, deletes: &users, commit: at, place: len(t.byRegion[region])}
	t.byRegion[region] = append(t.byRegion[region], f)
	t.deleting = append(t.deleting, f)
	return f, max(at, t.reads.LargestRead()+1)
}

// noteUnrecorded remembers a deletion that has no feature level for its reset time. That is enough
// for the scans of a backup while this store keeps leading.
func (t *flights) noteUnrecorded(resetTime uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unrecorded.Store(max(t.unrecorded.Load(), resetTime))
}

func (t *flights) lastUnrecorded() uint64 { return t.unrecorded.Load() }

// Release implements request.Guard.
func (f *flight) Release() { f.end() }

// end removes the flight and wakes its readers.
func (f *flight) end() {
	t := f.table
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, k := range f.keys {
		delete(t.byKey, string(k.User))
	}
	if f.deletes != nil {
		t.deleting = slices.DeleteFunc(t.deleting, func(other *flight) bool { return other == f })
	}
	if list, last := t.byRegion[f.region], len(t.byRegion[f.region])-1; last == 0 {
		delete(t.byRegion, f.region)
	} else {
		list[f.place], list[last].place = list[last], f.place
		list[last] = nil
		t.byRegion[f.region] = list[:last]
	}
	f.place = -1
	for _, reader := range f.waiting {
		reader.Wake()
	}
}

// wait returns nil when the flight has ended, or the context's error.
func (f *flight) wait(ctx context.Context) error {
	f.table.mu.Lock()
	if f.place < 0 {
		f.table.mu.Unlock()
		return nil
	}
	ended := env.NewEvent(f.table.env)
	f.waiting = append(f.waiting, ended)
	f.table.mu.Unlock()
	defer phase.From(ctx).Enter(phase.Latch).Resume()
	return ended.Wait(ctx)
}

// ofKeys returns the flights that a read of user keys at a time must wait for.
func (t *flights) ofKeys(keys [][]byte, at uint64) (found []*flight) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, key := range keys {
		if f := t.byKey[string(key)]; f != nil && f.commit <= at {
			found = append(found, f)
		}
	}
	for _, f := range t.deleting {
		if f.commit <= at && slices.ContainsFunc(keys, f.deletes.Contains) {
			found = append(found, f)
		}
	}
	return found
}

// upTo returns all flights that commit at or before a time, in the order of their regions.
func (t *flights) upTo(at uint64) (found []*flight) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, region := range slices.Sorted(maps.Keys(t.byRegion)) {
		for _, f := range t.byRegion[region] {
			if f.commit <= at {
				found = append(found, f)
			}
		}
	}
	return found
}

// ofRange is ofKeys for the user keys of a region in [lower, upper); an empty upper is the end.
//
// It may ignore the flights of other regions, even of one that had these keys before a split
// or a merge. Such a write precedes that change in the log, and the view waits for it, or it
// follows the change and is refused.
func (t *flights) ofRange(region uint64, lower, upper []byte, at uint64) (found []*flight) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, f := range t.byRegion[region] {
		if f.commit <= at && f.touches(lower, upper) {
			found = append(found, f)
		}
	}
	return found
}

// touches reports whether the flight may change a user key in [lower, upper); an empty upper is the end.
func (f *flight) touches(lower, upper []byte) bool {
	if f.deletes != nil {
		return f.deletes.Contains(lower) || (engine.Range{From: lower, To: upper}).Contains(f.deletes.From)
	}
	i, _ := slices.BinarySearchFunc(f.keys, lower, func(k percolator.Key, bound []byte) int { return bytes.Compare(k.User, bound) })
	return i < len(f.keys) && (len(upper) == 0 || bytes.Compare(f.keys[i].User, upper) < 0)
}
