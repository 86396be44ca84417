package raft

import (
	"math"
	"sort"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"
)

// noLimit is the size of a page that takes everything.
const noLimit = math.MaxUint64

// log is the log as Raft sees it: the durable part in storage, the tail in
// memory, and the three marks on it.
//
//	first ... applied ... handed ... committed ... last
//
// handed is the last entry delivered for applying, applied the last one known to be
// applied. Entries in between belong to the caller.
//
// INVARIANT: applied <= handed <= committed <= last, and none of them falls.
type log struct {
	storage Storage
	unstable

	committed uint64
	handed    uint64
	applied   uint64

	// applying are the pages between applied and handed; their bytes pause the delivery, so
	// that a slow apply stage is not overloaded.
	applying      []page
	applyingBytes uint64

	// installing is the index of a snapshot that replaced the log and is not
	// applied yet, 0 if there is none.
	installing uint64

	// failed is the first error of storage that is a failure and not an answer.
	failed error
}

// page describes the entries that one Ready delivered.
type page struct {
	last  uint64
	bytes uint64
}

func openLog(s Storage, commit, applied uint64) (log, error) {
	first, err := s.FirstIndex()
	if err != nil {
		return log{}, errors.WithMessage(err, "first index")
	}
	last, err := s.LastIndex()
	if err != nil {
		return log{}, errors.WithMessage(err, "last index")
	}
	// A commit index alone is not synced, so the applied index may be ahead of it.
	commit = max(commit, applied)
	switch {
	case first == 0 || last+1 < first || last > maxNumber:
		return log{}, errors.Errorf("log from %d to %d", first, last)
	case commit > last:
		return log{}, errors.Errorf("commit index %d is beyond the last entry %d", commit, last)
	case applied+1 < first:
		return log{}, errors.Errorf("applied index %d is below the first entry %d", applied, first)
	}
	return log{
		storage:   s,
		unstable:  unstable{offset: last + 1, sent: last},
		committed: commit,
		handed:    applied,
		applied:   applied,
	}, nil
}

// answer keeps the first failure of storage and passes err on.
func (l *log) answer(err error) error {
	if err == nil || errors.Is(err, ErrCompacted) || errors.Is(err, ErrUnavailable) ||
		errors.Is(err, ErrSnapshotTemporarilyUnavailable) {
		return err
	}
	if l.failed == nil {
		l.failed = err
	}
	return err
}

// firstIndex returns the first entry that the log still has.
func (l *log) firstIndex() uint64 {
	if l.snapshot != nil {
		return l.snapshot.GetMetadata().GetIndex() + 1
	}
	first, err := l.storage.FirstIndex()
	if l.answer(err) != nil {
		return l.offset
	}
	return first
}

// term returns the term of the entry at index. Of an index that was compacted away it is
// not 0 but unknown: an error.
func (l *log) term(index uint64) (uint64, error) {
	switch {
	case index > l.lastIndex():
		return 0, ErrUnavailable
	case index >= l.offset:
		return l.entries[index-l.offset].Term, nil
	case l.snapshot != nil:
		if meta := l.snapshot.GetMetadata(); meta.GetIndex() == index {
			return meta.GetTerm(), nil
		}
		return 0, ErrCompacted
	case index+1 == l.offset && l.durableTerm != 0:
		return l.durableTerm, nil
	}
	t, err := l.storage.Term(index)
	return t, l.answer(err)
}

// matches reports whether the log has an entry of that term at index.
func (l *log) matches(index, term uint64) bool {
	t, err := l.term(index)
	return err == nil && t == term
}

// slice returns the entries in [lo, hi), as many as fit maxBytes but at least one.
// REQUIRES: lo < hi <= lastIndex+1.
func (l *log) slice(lo, hi, maxBytes uint64) ([]*eraftpb.Entry, error) {
	if lo >= l.offset {
		return fit(l.entries[lo-l.offset:hi-l.offset], maxBytes), nil
	}
	if l.snapshot != nil {
		return nil, ErrCompacted
	}
	if first := l.offset - uint64(len(l.recent)); first <= lo && hi <= l.offset {
		return fit(l.recent[lo-first:hi-first], maxBytes), nil
	}
	durable, err := l.storage.Entries(lo, min(hi, l.offset), maxBytes)
	if l.answer(err) != nil {
		return nil, err
	}
	if len(durable) == 0 || durable[0].GetIndex() != lo {
		return nil, l.answer(errors.Errorf("storage has no entry %d", lo))
	}
	if hi <= l.offset || uint64(len(durable)) < l.offset-lo {
		return durable, nil
	}
	used := size(durable)
	if used >= maxBytes {
		return durable, nil
	}
	tail := fit(l.entries[:hi-l.offset], maxBytes-used)
	if used+uint64(tail[0].Size()) > maxBytes {
		return durable, nil
	}
	return append(durable[:len(durable):len(durable)], tail...), nil
}

// fit returns the longest prefix within maxBytes, at least one entry, with no capacity
// beyond it.
func fit(entries []*eraftpb.Entry, maxBytes uint64) []*eraftpb.Entry {
	n := len(entries)
	if maxBytes != noLimit && n > 1 {
		var total uint64
		for i, e := range entries {
			if total += uint64(e.Size()); total > maxBytes && i > 0 {
				n = i
				break
			}
		}
	}
	return entries[:n:n]
}

func size(entries []*eraftpb.Entry) (bytes uint64) {
	for _, e := range entries {
		bytes += uint64(e.Size())
	}
	return bytes
}

// agreement returns the last index at or below index at which a log with term there may
// agree with ours: the last of our entries with a term not above it. Terms never fall
// along a log, so it is found by bisection.
func (l *log) agreement(index, term uint64) (uint64, uint64) {
	below := l.firstIndex() - 1
	if index < below {
		return index, 0
	}
	n := int(index - below)
	above := sort.Search(n+1, func(i int) bool {
		t, err := l.term(below + uint64(i))
		return err != nil || t > term
	})
	if above == 0 {
		// Not even the entry before the first is old enough.
		return below, 0
	}
	at := below + uint64(above) - 1
	t, err := l.term(at)
	if err != nil {
		return at, 0
	}
	return at, t
}

// conflict returns the first of entries that the log does not have; nil when it has all.
func (l *log) conflict(entries []*eraftpb.Entry) []*eraftpb.Entry {
	for i, e := range entries {
		if !l.matches(e.Index, e.Term) {
			return entries[i:]
		}
	}
	return nil
}

// commitTo moves the commit index forward, never back.
func (l *log) commitTo(index uint64) bool {
	if index <= l.committed {
		return false
	}
	l.committed = index
	return true
}

// nextCommitted returns the entries that can be delivered for applying, at most maxBytes
// at once and no more than that waiting to be applied; ceiling bounds the index.
func (l *log) nextCommitted(ceiling, maxBytes uint64) []*eraftpb.Entry {
	if !l.hasCommitted(ceiling, maxBytes) {
		return nil
	}
	entries, err := l.slice(l.handed+1, min(l.committed, ceiling)+1, maxBytes)
	if err != nil {
		// Committed and not applied entries are never compacted: this is damage.
		if l.failed == nil {
			l.failed = errors.WithMessagef(err, "committed entry %d", l.handed+1)
		}
		return nil
	}
	bytes := size(entries)
	l.handed = entries[len(entries)-1].Index
	if l.handed+1 >= l.offset {
		l.recent = nil
	}
	l.applying = append(l.applying, page{l.handed, bytes})
	l.applyingBytes += bytes
	return entries
}

func (l *log) hasCommitted(ceiling, maxBytes uint64) bool {
	return l.handed < min(l.committed, ceiling) && l.applyingBytes < maxBytes && l.failed == nil
}

// appliedTo records that everything up to index is applied.
func (l *log) appliedTo(index uint64) {
	l.applied = index
	if index >= l.installing {
		l.installing = 0
	}
	done := 0
	for done < len(l.applying) && l.applying[done].last <= index {
		l.applyingBytes -= l.applying[done].bytes
		done++
	}
	if done > 0 {
		l.applying = append(l.applying[:0], l.applying[done:]...)
	}
}

// trim releases spare capacity.
func (l *log) trim() {
	l.recent = nil
	if len(l.applying) == 0 {
		l.applying = nil
	}
	if len(l.writes) == 0 {
		l.writes = nil
	}
}

// restore replaces the log with a snapshot.
func (l *log) restore(s *eraftpb.Snapshot) {
	l.unstable.restore(s)
	l.committed = s.GetMetadata().GetIndex()
	l.handed = l.committed
	l.installing = l.committed
}
