package recovery

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
)

// A gap is a range that belongs to no region that has a leader or can get one. A recovery fills it
// with new regions. These take their rows from the leftovers, which are the replicas that no such
// region needs, and are empty where no leftover has the keys.

// Rebuilt is a range for which a new region takes the rows of a replica that cannot lead.
type Rebuilt struct {
	Meta  *metapb.Region // the replica's region, with the bounds of the range
	Store uint64         // of the replica
	Why   string         // the replica cannot lead

	Term, Last, Commit uint64 // the replica's term, last index and commit index

	Old         bool // the replica is an older copy
	Quarantined bool // the replica is quarantined for another reason, so its rows may be wrong

	whole keyRange // all keys of the replica
}

// leftover is a replica that no region needs.
type leftover struct {
	*replica
	why string

	// abandoned is true if the whole region cannot go on. Otherwise its leader removes the replica.
	abandoned bool

	lastResort bool // the rows may be wrong, so they are used only where no other replica has the keys
}

// asSource orders leftovers as sources of rows, best first. Of two replicas that share keys, the
// one with the later version has applied everything that the other has. A replica that has begun to
// dissolve must stay the source, or a second heir would get the same keys.
func asSource(a, b leftover) int {
	return cmp.Or(
		cmp.Compare(b.version(), a.version()),
		compareFalseFirst(!a.isDissolving(), !b.isDissolving()),
		compareFalseFirst(a.lastResort, b.lastResort),
		better(a.replica, b.replica),
	)
}

func compareFalseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// fillGaps sets Rebuilt and Gone. known gives the ranges without rows their ids and bounds.
func (s *Survey) fillGaps(known []*metapb.Region) {
	gaps := unionOf(s.covered).complement()

	slices.SortStableFunc(s.leftovers, asSource)
	for _, l := range s.leftovers {
		for _, keys := range gaps.cut(rangeOf(l.meta())) {
			s.Rebuilt = append(s.Rebuilt, l.rebuild(keys))
		}
	}

	for _, r := range known {
		for _, keys := range gaps.cut(rangeOf(r)) {
			s.Gone = append(s.Gone, withRange(r, keys))
		}
	}
	for _, keys := range gaps { // a scheduler that has replaced a lost one knows no region here
		s.Gone = append(s.Gone, withRange(&metapb.Region{}, keys))
	}

	slices.SortFunc(s.Rebuilt, func(a, b Rebuilt) int { return bytes.Compare(a.Meta.StartKey, b.Meta.StartKey) })
	slices.SortFunc(s.Gone, func(a, b *metapb.Region) int { return bytes.Compare(a.StartKey, b.StartKey) })
}

func (l leftover) rebuild(keys keyRange) Rebuilt {
	state := l.report.RaftState
	return Rebuilt{
		Meta: withRange(l.meta(), keys), Store: l.store, Why: l.why,
		Term: state.GetHardState().GetTerm(), Last: state.GetLastIndex(), Commit: state.GetHardState().GetCommit(),
		Old: l.isOld(), Quarantined: l.isDamaged() || l.isSilent() && !l.isOld() && !l.isDissolving(),
		whole: rangeOf(l.meta()),
	}
}

func withRange(r *metapb.Region, keys keyRange) *metapb.Region {
	return &metapb.Region{Id: r.Id, StartKey: keys.start, EndKey: keys.end, RegionEpoch: r.RegionEpoch, Peers: r.Peers}
}

// gap is a range that needs a new region.
type gap struct {
	keyRange
	source, store uint64   // the replica that has its rows; 0 if it begins empty
	whole         keyRange // all keys of that replica
}

// name is equal for equal gaps.
func (g gap) name() string { return fmt.Sprintf("%x %x %d %d", g.start, g.end, g.source, g.store) }

// gaps returns the ranges of Rebuilt, in key order, and then those of Gone.
func (s *Survey) gaps() (all []gap) {
	for _, r := range s.Rebuilt {
		all = append(all, gap{rangeOf(r.Meta), r.Meta.Id, r.Store, r.whole})
	}
	for _, r := range s.Gone {
		all = append(all, gap{keyRange: rangeOf(r)})
	}
	return all
}

// mayStillBeSplitOff reports whether a replica lags behind a split of its region, and still has
// keys of the gap. If it gets that split through its log, the gap has a replica again.
func (s *Survey) mayStillBeSplitOff(g gap) bool {
	return slices.ContainsFunc(s.lagging, func(r *replica) bool { return g.overlaps(rangeOf(r.meta())) })
}
