package lab4

import (
	"fmt"
	"slices"
	"strings"

	suite "github.com/flotillakv/flotilla/tests/labs/suites/lab4"
)

// Scheduler holds the map of regions: the newest report of each, found by id and by key.
// Balancing needs no state.
//
//lab:gap 4.1
type Scheduler struct {
	byID  map[uint64]suite.Report
	byKey []suite.Report // sorted by Start
}

// New returns a *Scheduler with an empty map.
//
//lab:gap 4.1
func New() suite.Scheduler {
	return &Scheduler{byID: make(map[uint64]suite.Report)}
}

// Heartbeat records a report, or returns an error and changes nothing if the report is stale;
// suite.Scheduler says when it is. From step 4.2 on, reports of different regions may overlap, but
// the entries of the map never do.
//
//lab:gap 4.1
func (s *Scheduler) Heartbeat(r suite.Report) error {
	old, known := s.byID[r.ID]
	if known && (r.Version < old.Version || r.ConfVer < old.ConfVer || r.Term < old.Term) {
		return fmt.Errorf("stale: the map holds %v", old)
	}
	outdated := s.overlapping(r)
	for _, o := range outdated {
		if o.Version > r.Version {
			return fmt.Errorf("stale: it overlaps %v", o)
		}
	}
	if known {
		s.remove(old.ID) // its keys may all have changed
	}
	for _, o := range outdated {
		s.remove(o.ID)
	}
	at, _ := s.search(r.Start)
	s.byID[r.ID], s.byKey = r, slices.Insert(s.byKey, at, r)
	return nil
}

// Region returns the entry of a region, and reports whether the map has one.
//
//lab:gap 4.1
func (s *Scheduler) Region(id uint64) (suite.Report, bool) {
	r, known := s.byID[id]
	return r, known
}

// RegionAt returns the entry of the region that holds a key, and reports whether the map has one.
// The map can have gaps.
//
//lab:gap 4.1
func (s *Scheduler) RegionAt(key string) (suite.Report, bool) {
	at, exact := s.search(key)
	if !exact {
		at--
	}
	if at < 0 || !endsAfter(s.byKey[at], key) {
		return suite.Report{}, false
	}
	return s.byKey[at], true
}

// search returns the index of the first region that starts at or after key.
func (s *Scheduler) search(key string) (at int, exact bool) {
	return slices.BinarySearchFunc(s.byKey, key, func(r suite.Report, key string) int { return strings.Compare(r.Start, key) })
}

// overlapping returns the regions that share a key with r.
func (s *Scheduler) overlapping(r suite.Report) (found []suite.Report) {
	at, _ := s.search(r.Start)
	if at > 0 && endsAfter(s.byKey[at-1], r.Start) {
		at--
	}
	for ; at < len(s.byKey) && endsAfter(r, s.byKey[at].Start); at++ {
		found = append(found, s.byKey[at])
	}
	return found
}

func (s *Scheduler) remove(id uint64) {
	if r, known := s.byID[id]; known {
		at, _ := s.search(r.Start)
		s.byKey = slices.Delete(s.byKey, at, at+1)
		delete(s.byID, id)
	}
}

func endsAfter(r suite.Report, key string) bool { return r.End == "" || key < r.End }
