package txn

import (
	"bytes"
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// flights are the writes whose commit time the store has calculated, until their outcome is
// known. Neither the engine nor the locks in memory show them yet, so a reader at or above
// that time must wait for them. The deletion of a range is a flight too.
//
// A writer enters the table and reads max_ts under one mutex. A reader raises max_ts first and
// looks at the table second. So the reader finds the flight, or the commit time is above the read.
type flights struct {
	env   env.Env
	maxTS *maxTS

	mu       sync.Mutex
	byKey    map[string]*flight   // by user key; a latch allows one flight for each
	byRegion map[uint64][]*flight // for reads of ranges
	deleting []*flight            // the deletions of ranges, for reads of keys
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

func newFlights(e env.Env, m *maxTS) *flights {
	return &flights{env: e, maxTS: m, byKey: map[string]*flight{}, byRegion: map[uint64][]*flight{}}
}

// begin returns a flight whose commit time is at least least, and above every read of the region
// so far.
// REQUIRES: the keys are latched until the flight has ended.
func (t *flights) begin(r *metapb.Region, keys []percolator.Key, least uint64) *flight {
	t.mu.Lock()
	defer t.mu.Unlock()
	commit := max(least, t.maxTS.of(r.StartKey, r.EndKey)+1)
	f := &flight{table: t, region: r.Id, keys: keys, commit: commit, place: len(t.byRegion[r.Id])}
	t.byRegion[r.Id] = append(t.byRegion[r.Id], f)
	for _, k := range keys {
		t.byKey[string(k.User)] = f
	}
	return f
}

// beginDeletion returns a flight at a time for a range of user keys. It also returns a reset time,
// which is at least that time, and above every read of the region so far.
func (t *flights) beginDeletion(r *metapb.Region, users engine.Range, at uint64) (f *flight, resetTime uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f = &flight{table: t, region: r.Id, deletes: &users, commit: at, place: len(t.byRegion[r.Id])}
	t.byRegion[r.Id] = append(t.byRegion[r.Id], f)
	t.deleting = append(t.deleting, f)
	return f, max(at, t.maxTS.of(r.StartKey, r.EndKey)+1)
}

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
