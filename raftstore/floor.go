package raftstore

// A region's floor is a number that only grows. Writes raise it (Write.Floor), every part of
// a split inherits it, a merge takes the larger of two, and snapshots carry it. The store
// gives it no meaning. It promises that a view's floor is at least that of every entry
// whose effects the view shows within the view's region.
//
// The apply state holds the floor, in the batch of the entry that raises it. Readers use a
// copy in memory:
//
//  1. Apply publishes the floor (onFloor), and then writes the batch.
//  2. A reader takes the engine's view, and then reads the floor (newSnapshot).
//
// So a view that shows the batch has its floor. A view may also have the floor of an entry
// that it does not show yet. That entry is committed, so every later read sees it too.
//
// Rows also change by the entries of other regions, and by snapshots. A reader therefore
// checks, after it has taken the engine's view, that the descriptor is still the same and
// that no snapshot is being installed (read.go). That covers the remaining cases:
//
//   - The new regions of a split get their peers, with the floor, after the old region has
//     published its new descriptor. A view of the old range shows none of their entries.
//   - The source of a merge has published that it is closed before the target takes it over.
//     Apply publishes the target's floor before the peer learns the wider range.
//   - Apply publishes a snapshot's floor before the peer learns that the install is complete.
//
// A region's reset time (Write.ResetTime) is a second such number. It accompanies range deletions,
// and is published and stored before they begin. deleted_ranges.go narrows it to the deleted keys.

// onFloor publishes a region's raised floor. Only the region's apply worker calls it.
func (s *Store) onFloor(id, floor uint64) {
	if m := s.router.find(id); m != nil {
		m.floor.Store(floor)
	}
}

// Floor returns at least the floor of every entry whose effects the view shows. It does
// not read the engine.
func (s *Snapshot) Floor() uint64 { return s.floor }

// onResetTime is like onFloor, for the reset time.
func (s *Store) onResetTime(id, time uint64) {
	if m := s.router.find(id); m != nil {
		m.reset.Store(time)
	}
}

// ResetTime is like Floor, for the reset time.
func (s *Snapshot) ResetTime() uint64 { return s.reset }
