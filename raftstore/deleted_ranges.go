package raftstore

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
)

// The limits of deletedRanges.
const (
	maxDeletedRanges     = 16 << 10
	maxDeletedRangeBytes = 4 << 20
)

// deletedRanges remembers which keys the range deletions on this store have covered. A region's
// reset time only says that some of its keys were deleted.
//
// For each key it has a time that is not before any deletion of that key which the engine shows.
// Apply adds a range before it deletes the rows, and a reader asks after it has taken its view.
// Splits and merges move no rows, so they change nothing here.
//
// It is in memory only. The rows that a store finds at its start, or gets in a snapshot, come with
// just a reset time, so their whole region counts as deleted at that time. For example, if [b, c)
// of the region [a, z) is deleted at 70, the key m has the time 0, and 70 after a restart.
type deletedRanges struct {
	mu        sync.Mutex
	ranges    []deletedRange
	bytes     int    // of their bounds
	forgotten uint64 // the latest time of the ranges that did not fit; it applies to all keys
}

// deletedRange is the keys in [from, to). An empty to is no bound.
type deletedRange struct {
	from, to []byte
	time     uint64
}

// add copies the bounds.
func (d *deletedRanges) add(from, to []byte, time uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if time <= d.forgotten {
		return
	}
	d.ranges = append(d.ranges, deletedRange{bytes.Clone(from), bytes.Clone(to), time})
	d.bytes += len(from) + len(to)

	for len(d.ranges) > maxDeletedRanges || d.bytes > maxDeletedRangeBytes {
		d.forgetOlderHalf()
	}
}

func (d *deletedRanges) forgetOlderHalf() {
	slices.SortFunc(d.ranges, func(a, b deletedRange) int { return cmp.Compare(a.time, b.time) })

	half := (len(d.ranges) + 1) / 2
	for _, r := range d.ranges[:half] {
		d.forgotten = max(d.forgotten, r.time)
		d.bytes -= len(r.from) + len(r.to)
	}
	d.ranges = slices.Delete(d.ranges, 0, half)
}

// at returns the time of a key, and a bound up to which the following keys have the same time.
// Times before least count as least, so that old deletions do not divide the keys.
func (d *deletedRanges) at(key []byte, least uint64) (time uint64, end []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()

	time = max(least, d.forgotten)
	for _, r := range d.ranges {
		if r.time > time && bytes.Compare(r.from, key) <= 0 && beforeEnd(key, r.to) {
			time, end = r.time, r.to
		}
	}

	for _, r := range d.ranges {
		if r.time > time && bytes.Compare(r.from, key) > 0 && beforeEnd(r.from, end) {
			end = r.from
		}
	}
	return time, end
}

func beforeEnd(key, end []byte) bool { return len(end) == 0 || bytes.Compare(key, end) < 0 }

// DeletedAfter narrows ResetTime to the keys in [key, end). It returns the latest time at which
// they may have been deleted as a range, or 0 if that is not after the given time. An empty end is
// no bound. The caller must not change it.
func (s *Snapshot) DeletedAfter(key []byte, after uint64) (time uint64, end []byte) {
	if s.reset <= after {
		return 0, nil
	}

	time, end = s.hooks.deleted.at(key, after)
	if time == after {
		return 0, end
	}
	return min(time, s.reset), end
}
