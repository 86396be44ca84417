package logstore

// Purge frees the oldest segments, up to the first one that holds a live entry, has a
// reader or is active. It first rewrites the states that were last written in them,
// together with the mark that these segments may be missing.
//
// It may run concurrently with Write. Its errors are as final as those of Write.
func (s *Store) Purge() error {
	s.purging.Lock()
	defer s.purging.Unlock()
	s.writer.Lock()
	written, failed := s.sequence.Load(), s.failed
	s.writer.Unlock()
	if written == s.settled {
		return failed
	}
	if err := s.moveCold(); err != nil {
		return err
	}
	floor := s.floor()
	if first := s.firstSegment(); floor <= first {
		s.settled = written
		return s.failure()
	}
	if err := s.carry(floor); err != nil {
		return err
	}
	if err := s.files.retire(s.take(floor)); err != nil {
		s.writer.Lock()
		defer s.writer.Unlock()
		if s.failed == nil {
			s.failed = err
		}
		return err
	}
	return nil
}

// scarceShare is how many times smaller new segments are while space is scarce.
const scarceShare = 8

// SetScarce tells the log whether its disk is short of space. While it is, the log keeps no spare
// segments, makes small new ones, and frees all but the active one as soon as it can. Syncs then
// cost more. An error means that a spare could not be removed.
func (s *Store) SetScarce(scarce bool) error {
	s.purging.Lock()
	defer s.purging.Unlock()
	if s.files.scarce.Swap(scarce) || !scarce {
		return nil
	}
	s.settled = 0 // more entries are cold now
	return s.files.removeSpares()
}

func (s *Store) failure() error {
	s.writer.Lock()
	defer s.writer.Unlock()
	return s.failed
}

// floor returns the first segment that holds a live entry. It may rise during the
// search, but never fall: new entries go to the active segment.
func (s *Store) floor() uint64 {
	s.writer.Lock()
	floor := s.active.number
	s.writer.Unlock()
	pinnedBy := uint64(0)
	for _, id := range s.Regions() {
		r, ok := s.Region(id)
		if !ok {
			continue
		}
		if first, ok := r.firstSegment(); ok && first < floor {
			floor, pinnedBy = first, id
		}
	}
	s.pinnedBy.Store(pinnedBy)
	return floor
}

// carryBytes is about how much is written at once, so that Write never waits for
// all regions.
const carryBytes = 1 << 20

// carry rewrites the states in segments below floor, and then writes the purged mark.
func (s *Store) carry(floor uint64) error {
	var g Group
	regions := s.Regions()
	for done := false; !done; {
		s.writer.Lock()
		g.Reset()
		for len(regions) > 0 && g.Bytes() < carryBytes {
			if r, ok := s.Region(regions[0]); ok && r.stateSegment() < floor {
				r.carry(&g)
			}
			regions = regions[1:]
		}
		if done = len(regions) == 0; done {
			g.add(op{kind: purged, index: floor})
		}
		err := s.write(&g)
		s.writer.Unlock()
		if err != nil {
			return err
		}
	}
	return nil
}

// take removes the segments below floor that no reader holds from the list.
func (s *Store) take(floor uint64) []*segment {
	s.mu.Lock()
	defer s.mu.Unlock()
	n := 0
	for s.segments[n].number < floor && s.segments[n].refs.Load() == 0 {
		n++
	}
	taken := s.segments[:n:n]
	s.segments = s.segments[n:]
	return taken
}

func (s *Store) firstSegment() uint64 {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.segments[0].number
}
