package recovery

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
)

// Survey classifies the regions after the loss of some stores.
type Survey struct {
	Regions []Region         // regions that lost their majority, in key order
	Rebuilt []Rebuilt        // ranges whose remaining replicas cannot lead, in key order
	Gone    []*metapb.Region // ranges that lost all replicas, with the id of the region if it is known
	Stuck   []Stuck          // regions that cannot be recovered
	Healthy int              // regions that have a majority and stay unchanged

	lost     []uint64
	reports  map[uint64][]*pdpb.PeerReport
	restored map[uint64]bool  // stores whose disk was once an older copy
	known    []*metapb.Region // as the scheduler has them
	stalled  map[uint64]bool  // regions that a forced leader has failed to recover

	all       descriptors     // of all replicas
	reported  map[uint64]bool // regions of which there is a replica
	groups    []group
	served    rangeSet            // the keys of groups
	stuckKeys map[uint64]keyRange // by region
	covered   []keyRange          // the keys that are in no gap
	claimed   map[uint64]bool     // regions that an entry in the log of a group takes over
	abandoned map[uint64]bool     // regions that no replica can lead
	lagging   []*replica          // members of groups that have not applied a split or a merge
	leftovers []leftover
}

// group is a region that has a leader or can get one.
type group struct {
	meta     *metapb.Region
	replicas []*replica
	healthy  bool // it has a majority
}

// Region describes a region that has lost its majority.
type Region struct {
	Meta   *metapb.Region // as the chosen replica has it
	Leader *metapb.Peer   // the future leader: the voter with the best log, or else such a learner
	Forced bool           // it is already the forced leader

	Term, Last, Commit uint64 // the leader's term, last index and commit index

	Left []uint64       // stores with a replica
	Lost []*metapb.Peer // voters that are gone, quarantined or without a replica
	Old  []uint64       // stores whose replica is an older copy; that of the leader is accepted

	// Ahead is a store whose replica has a longer log but no vote. Its extra entries are
	// discarded, because the replica is quarantined or damaged.
	Ahead uint64
}

// without returns the stores of the lost voters, in ascending order.
func (r *Region) without() (stores []uint64) {
	for _, p := range r.Lost {
		stores = append(stores, p.StoreId)
	}
	slices.Sort(stores)
	return stores
}

// Stuck is a region that cannot be recovered this way.
type Stuck struct {
	Region uint64
	Why    string
}

// Take builds a survey from the reports of the remaining stores and the scheduler's known regions.
// The reports must list every replica that has a log.
func Take(lost []uint64, reports map[uint64][]*pdpb.PeerReport, known []*metapb.Region) *Survey {
	return take(lost, reports, nil, known, nil)
}

func take(lost []uint64, reports map[uint64][]*pdpb.PeerReport, restored map[uint64]bool, known []*metapb.Region, stalled map[uint64]bool) *Survey {
	s := &Survey{
		lost: lost, reports: reports, restored: restored, known: known, stalled: stalled,
		reported: map[uint64]bool{}, claimed: map[uint64]bool{}, abandoned: map[uint64]bool{},
		stuckKeys: map[uint64]keyRange{},
	}
	byRegion := map[uint64][]*replica{}
	var all []*metapb.Region
	for _, store := range slices.Sorted(maps.Keys(reports)) {
		for _, report := range reports[store] {
			r := &replica{store, report}
			if r.meta().GetId() != 0 {
				byRegion[r.meta().Id] = append(byRegion[r.meta().Id], r)
				all = append(all, r.meta())
				s.reported[r.meta().Id] = true
			}
		}
	}
	if len(all)+len(known) == 0 { // the cluster has not created its first region
		return s
	}
	s.all = indexOf(all)

	// The source of a merge is judged by what becomes of its target, so it comes last.
	for _, merging := range [...]bool{false, true} {
		for _, id := range slices.Sorted(maps.Keys(byRegion)) {
			if left := byRegion[id]; slices.ContainsFunc(left, (*replica).isMerging) == merging {
				s.judge(left)
			}
		}
	}
	slices.SortStableFunc(s.Regions, func(a, b Region) int { return bytes.Compare(a.Meta.StartKey, b.Meta.StartKey) })

	var served []keyRange
	for _, g := range s.groups {
		served = append(served, rangeOf(g.meta))
	}
	s.served = unionOf(served)

	s.fillGaps(s.judgeUnreported())
	return s
}

// Affected returns the regions that may lose writes, with the bounds of the keys that may.
func (s *Survey) Affected() (all []*metapb.Region) {
	for _, r := range s.Regions {
		all = append(all, r.Meta)
	}
	for _, r := range s.Rebuilt {
		all = append(all, r.Meta)
	}
	return append(all, s.Gone...)
}

// Outdated returns the known regions that could make the scheduler reject the new leaders'
// reports as stale, because the remaining replicas may have an older epoch or term.
func (s *Survey) Outdated(known []*metapb.Region) (ids []uint64) {
	var metas []*metapb.Region
	isForced := make(map[uint64]bool)
	for _, r := range s.Regions {
		metas, isForced[r.Meta.Id] = append(metas, r.Meta), true
	}

	forced := indexOf(metas)
	for _, k := range known {
		isNoNewer := func(r *metapb.Region) bool { return r.GetRegionEpoch().GetVersion() <= k.GetRegionEpoch().GetVersion() }
		if isForced[k.Id] || !s.reported[k.Id] && slices.ContainsFunc(forced.overlapping(rangeOf(k)), isNoNewer) {
			ids = append(ids, k.Id)
		}
	}
	return ids
}

func storesOf(replicas []*replica) (stores []uint64) {
	for _, r := range replicas {
		stores = append(stores, r.store)
	}
	slices.Sort(stores)
	return stores
}

// Fingerprint returns a hash that is equal for surveys with the same actions and the same losses.
func (s *Survey) Fingerprint(lost []uint64) string {
	var text strings.Builder
	fmt.Fprintln(&text, lost)
	for _, r := range s.Regions {
		fmt.Fprintln(&text, r.Meta.Id, r.Meta.RegionEpoch, r.Leader, r.Term, r.Last, r.Left, r.Old)
	}
	for _, g := range s.gaps() {
		fmt.Fprintln(&text, g.name())
	}
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text.String())))
}
