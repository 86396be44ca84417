package logstore

import (
	"math"

	"github.com/pingcap/kvproto/pkg/eraftpb"
)

// An idle region keeps its last entries indefinitely, which pins their segment and all
// later ones. Once a segment is old, the few entries that such regions have in it are
// rewritten at the end of the log, so that it can be purged.
const (
	// coldSegments is how many segments before the active one an entry is cold.
	coldSegments = 2
	// coldShare is how many times its own size a log must pin to be moved, so that moving
	// adds little to the normal writes.
	coldShare = 4
	// coldShareLong is the same for a log beyond carryBytes. Writers wait while it is
	// moved, so that must be rare.
	coldShareLong = 64
	// coldBytes is the longest log that is moved. A longer one is kept for an absent
	// replica, which eventually returns or is replaced.
	coldBytes = 16 << 20
	// coldBytesAtOnce bounds the bytes that one Purge reads and writes.
	coldBytesAtOnce = 4 << 20
)

// worthMoving reports whether a log of this size should be rewritten to free the
// segments that only it pins.
func worthMoving(bytes, pinned int64) bool {
	share := int64(coldShare)
	if bytes > carryBytes {
		share = coldShareLong
	}
	return bytes <= coldBytes && bytes*share <= pinned
}

// bytesFrom returns the size of the segments from number up to the active one, which is
// not among them.
func (s *Store) bytesFrom(number uint64) (bytes int64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, seg := range s.segments[:len(s.segments)-1] {
		if seg.number >= number {
			bytes += seg.size
		}
	}
	return bytes
}

// moveCold writes the logs of cold regions again, as they are.
func (s *Store) moveCold() error {
	s.writer.Lock()
	active := s.active.number
	s.writer.Unlock()
	age := uint64(coldSegments)
	if s.files.scarce.Load() {
		age = 1
	}
	if active < s.firstSegment()+age {
		return nil
	}
	old := active - age
	moved := int64(0)
	var batch []coldLog
	for _, id := range s.Regions() {
		r, ok := s.Region(id)
		if !ok {
			continue
		}
		first, ok := r.firstSegment()
		if !ok || first > old || !worthMoving(r.Bytes(), s.bytesFrom(first)) {
			continue
		}
		log, err := r.readCold()
		if err != nil {
			continue // its reader will find out
		}
		batch = append(batch, log)
		moved += log.bytes
		if moved >= coldBytesAtOnce {
			break
		}
	}
	for len(batch) > 0 {
		n, bytes := 0, int64(0)
		for n < len(batch) && (n == 0 || bytes+batch[n].bytes <= carryBytes) {
			bytes += batch[n].bytes
			n++
		}
		if err := s.rewrite(batch[:n]); err != nil {
			return err
		}
		batch = batch[n:]
	}
	return nil
}

// coldLog is a region's whole log as it was read.
type coldLog struct {
	region  *Region
	entries []*eraftpb.Entry
	bytes   int64
	first   position // of the first and the last of them: they show whether the log has changed
	last    position
}

// readCold reads the whole log, which may change a moment later.
func (r *Region) readCold() (coldLog, error) {
	r.mu.RLock()
	lo, hi := r.entries.base, r.entries.end()
	log := coldLog{region: r, bytes: r.bytes}
	if lo < hi {
		log.first, log.last = *r.entries.at(lo), *r.entries.at(hi - 1)
	}
	r.mu.RUnlock()
	if lo == hi {
		return log, nil
	}
	entries, err := r.Entries(lo, hi, math.MaxUint64)
	log.entries = entries
	return log, err
}

// unchanged reports whether the region's log is the one that was read.
func (l *coldLog) unchanged() bool {
	l.region.mu.RLock()
	defer l.region.mu.RUnlock()
	e := &l.region.entries
	return len(l.entries) > 0 && len(e.items) == len(l.entries) && e.base == l.entries[0].Index &&
		e.items[0] == l.first && e.items[len(e.items)-1] == l.last
}

// rewrite appends the same entries again, to the active segment. It skips logs that
// have changed since they were read.
func (s *Store) rewrite(logs []coldLog) error {
	s.writer.Lock()
	defer s.writer.Unlock()
	var g Group
	for i := range logs {
		if l := &logs[i]; l.unchanged() { // and so its region was not destroyed
			g.Append(l.region.id, l.entries)
		}
	}
	if g.Empty() {
		return nil
	}
	s.metrics.moved.Add(uint64(g.Bytes()))
	return s.write(&g)
}
