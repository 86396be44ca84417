package logstore

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/pkg/errors"
)

// Store is the log of one store.
type Store struct {
	options Options
	files   files
	metrics *metrics

	// purging is held by Purge. It is locked before writer.
	purging sync.Mutex
	settled uint64 // under purging: with this last group there was nothing to purge

	// writer is held while something is written; it is locked before mu and before the
	// locks of regions.
	writer   sync.Mutex
	failed   error // the first error; it is permanent
	encoder  encoder
	active   *segment
	at       int64         // where the next group goes in active
	sequence atomic.Uint64 // of the last group; read at any time
	sum      uint32        // of the last group
	next     *preparation
	needed   uint64   // the first segment that must exist, as the log itself says
	skipped  *segment // recovery: the last one without groups before the first group
	cache    cache
	lasts    map[uint64]bounds // of check

	pinnedBy atomic.Uint64 // of Stats

	// mu guards the fields below. It is locked after the locks of regions and is held for
	// the look-up only.
	mu       sync.RWMutex
	regions  map[uint64]*Region
	segments []*segment // contiguous numbers; the last is active
}

// preparation is a segment that is being made, for when the active one is full.
type preparation struct {
	done    chan struct{} // closed when the other fields are set
	segment *segment
	err     error
}

// Write makes the groups durable, in their order, as one: all of them or none
// survive a crash. When it returns nil they are durable and readers see them. It
// must not be called concurrently with itself.
//
// Any error but TooLarge is final: every later call returns it, and only the next Open
// shows whether the groups were written.
func (s *Store) Write(groups ...*Group) error {
	s.writer.Lock()
	defer s.writer.Unlock()
	return s.write(groups...)
}

func (s *Store) write(groups ...*Group) error {
	if s.failed != nil {
		return s.failed
	}
	s.check(groups)
	if err := s.encode(groups); err != nil {
		return err
	}
	defer s.encoder.release()
	if len(s.encoder.records) == 0 {
		return nil
	}
	segment, offset, err := s.append()
	if err != nil {
		s.failed = err
		return err
	}
	for i := range s.encoder.records {
		s.publish(&s.encoder.records[i], segment, offset)
	}
	s.metrics.appended(len(s.encoder.places))
	if s.next == nil && s.at > s.active.size/2 {
		s.prepare(blockBytes)
	}
	return nil
}

// Sequence counts the groups that are durable, from the first one that this log ever
// had. It never falls, unless the directory is restored from an older copy.
func (s *Store) Sequence() uint64 { return s.sequence.Load() }

// check panics when the groups would leave a hole in a log: nothing may be
// written that recovery could not accept.
func (s *Store) check(groups []*Group) {
	clear(s.lasts)
	for _, g := range groups {
		for i := range g.ops {
			o := &g.ops[i]
			switch o.kind {
			case entriesAppended:
				bounds := s.boundsOf(o.region)
				first := o.entries[0].Index
				if first <= bounds.truncated || first > bounds.last+1 {
					panic(errors.Errorf("region %d: append at %d to a log of (%d, %d]",
						o.region, first, bounds.truncated, bounds.last))
				}
				bounds.last = o.entries[len(o.entries)-1].Index
				s.lasts[o.region] = bounds
			case compacted:
				bounds := s.boundsOf(o.region)
				bounds.truncated = max(bounds.truncated, o.index)
				bounds.last = max(bounds.last, o.index)
				s.lasts[o.region] = bounds
			case begun:
				s.lasts[o.region] = bounds{truncated: o.index, last: o.index}
			case destroyed:
				s.lasts[o.region] = bounds{}
			}
		}
	}
}

// bounds of a log while a Write is checked: entries are in (truncated, last].
type bounds struct{ truncated, last uint64 }

func (s *Store) boundsOf(region uint64) bounds {
	if b, ok := s.lasts[region]; ok {
		return b
	}
	r, ok := s.Region(region)
	if !ok {
		return bounds{}
	}
	r.mu.RLock()
	defer r.mu.RUnlock()
	return bounds{truncated: r.truncated.index, last: r.last()}
}

// encode lays the groups out after room for their header and pads them.
func (s *Store) encode(groups []*Group) error {
	bytes := int64(groupHeaderBytes)
	for _, g := range groups {
		bytes += int64(g.bytes)
	}
	if bytes > maxGroupBytes {
		return &TooLarge{Bytes: bytes, Max: maxGroupBytes}
	}
	s.encoder.begin(groupHeaderBytes, int(bytes)+blockBytes)
	for _, g := range groups {
		for i := range g.ops {
			s.encoder.encode(&g.ops[i])
		}
	}
	return nil
}

// append writes and syncs the encoder's group and returns where it lies.
func (s *Store) append() (*segment, int64, error) {
	payload := len(s.encoder.buf) - groupHeaderBytes
	buf := s.encoder.pad(blockBytes)
	if err := s.makeRoom(int64(len(buf))); err != nil {
		return nil, 0, err
	}
	sum := groupHeader{
		payload:    uint32(payload),
		previous:   s.sum,
		generation: s.active.generation,
		sequence:   s.sequence.Load() + 1,
	}.seal(buf)
	if _, err := s.active.file.WriteAt(buf, s.at); err != nil {
		return nil, 0, errors.Wrapf(err, "raft log: write %s at %d", s.active.name, s.at)
	}
	started := s.options.Now()
	if err := s.active.file.SyncData(); err != nil {
		return nil, 0, errors.Wrapf(err, "raft log: sync %s", s.active.name)
	}
	s.metrics.synced(s.options.Now().Sub(started), len(buf), len(buf)-payload-groupHeaderBytes)
	offset := s.at
	s.at += int64(len(buf))
	s.sequence.Add(1)
	s.sum = sum
	return s.active, offset, nil
}

// makeRoom switches to the next segment when bytes do not fit the active one.
func (s *Store) makeRoom(bytes int64) error {
	for s.at+bytes > s.active.size {
		if s.next == nil {
			s.prepare(bytes)
		}
		<-s.next.done
		made := s.next
		s.next = nil
		if made.err != nil {
			return made.err
		}
		s.mu.Lock()
		s.segments = append(s.segments, made.segment)
		s.mu.Unlock()
		s.active, s.at = made.segment, blockBytes
	}
	return nil
}

// prepare begins to make the segment after the active one, with room for a group
// of the given bytes.
func (s *Store) prepare(bytes int64) {
	size := min(2*s.active.size, s.options.SegmentBytes)
	if s.files.scarce.Load() {
		size = min(size, max(s.options.SegmentBytes/scarceShare, minSegmentBytes))
	}
	header := s.newHeader(s.active.number+1, max(size, blockBytes+bytes))
	p := &preparation{done: make(chan struct{})}
	s.next = p
	s.options.Go(func() {
		p.segment, p.err = s.files.make(header)
		close(p.done)
	})
}

// newHeader returns the header of a segment's next use. The number is part of the
// generation, so that a simulator that restarts with the same seed draws no generation
// twice.
func (s *Store) newHeader(number uint64, size int64) segmentHeader {
	return segmentHeader{number: number, generation: s.options.Rand.Uint64() ^ number, size: size}
}

// publish shows a record to readers. Recovery calls it too.
func (s *Store) publish(rec *record, in *segment, offset int64) {
	if rec.kind == purged {
		s.needed = max(s.needed, rec.index)
		return
	}
	r := s.regionOf(rec, in.number)
	if r == nil {
		return
	}
	s.cache.wrote(r, rec, r.apply(rec, in.number, offset))
}

// regionOf returns the region of a record, and creates or removes it as the record requires.
func (s *Store) regionOf(rec *record, segment uint64) *Region {
	s.mu.RLock()
	r := s.regions[rec.region]
	s.mu.RUnlock()
	switch {
	case rec.kind == destroyed && r != nil:
		s.mu.Lock()
		delete(s.regions, rec.region)
		s.mu.Unlock()
	case rec.kind != destroyed && r == nil:
		r = newRegion(rec.region, s, segment)
		s.mu.Lock()
		s.regions[rec.region] = r
		s.mu.Unlock()
	}
	return r
}

// Region returns the log of one region; false if the store has none.
func (s *Store) Region(id uint64) (*Region, bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r, ok := s.regions[id]
	return r, ok
}

// Regions returns the ids of all regions, sorted.
func (s *Store) Regions() []uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	ids := slices.AppendSeq(make([]uint64, 0, len(s.regions)), maps.Keys(s.regions))
	slices.Sort(ids)
	return ids
}

// segment returns the live segment of a number.
func (s *Store) segment(number uint64) *segment {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.segments[number-s.segments[0].number]
}

// Close releases the files. Every successful Write is already durable. Readers must have finished.
func (s *Store) Close() error {
	s.purging.Lock()
	defer s.purging.Unlock()
	s.writer.Lock()
	defer s.writer.Unlock()
	if errors.Is(s.failed, ErrClosed) {
		return nil
	}
	s.failed = ErrClosed
	if s.next != nil {
		<-s.next.done
		if s.next.segment != nil {
			_ = s.next.segment.file.Close() // empty
		}
	}
	var first error
	for _, seg := range s.segments {
		if err := seg.file.Close(); err != nil && first == nil {
			first = errors.Wrapf(err, "raft log: close %s", seg.name)
		}
	}
	return first
}
