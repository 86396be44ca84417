package recovery

import (
	"bytes"
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/internal/extpb"
)

// Survey classifies the regions after the loss of some stores.
type Survey struct {
	Regions []Region         // regions that lost their majority, in key order
	Gone    []*metapb.Region // regions that lost all replicas, as the scheduler knew them
	Stuck   []Stuck          // regions that cannot be recovered
	Healthy int              // regions that have a majority and stay unchanged

	reported map[uint64]bool // regions of which there is a replica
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
	// discarded.
	Ahead uint64
}

// Stuck is a region that cannot be recovered this way.
type Stuck struct {
	Region uint64
	Why    string
}

// replica is a report with its store.
type replica struct {
	store  uint64
	report *pdpb.PeerReport
}

func (r *replica) meta() *metapb.Region { return r.report.GetRegionState().GetRegion() }

func (r *replica) isOld() bool { return extpb.PeerReport(r.report).OldCopy() }

// isSilent reports whether the replica is quarantined, so that it does not vote.
func (r *replica) isSilent() bool { return r.isOld() || extpb.PeerReport(r.report).Silent() }

func (r *replica) isForced() bool { return r.report.IsForceLeader }

// rank orders replicas with equal logs: a forced leader goes on leading, and one that is
// unavailable leads only if it must.
func (r *replica) rank() int {
	switch {
	case r.isForced():
		return 0
	case r.report.GetRegionState().GetState() != raft_serverpb.PeerState_Unavailable:
		return 1
	}
	return 2
}

func (r *replica) self() *metapb.Peer {
	for _, p := range r.meta().GetPeers() {
		if p.StoreId == r.store {
			return p
		}
	}
	return nil
}

// without returns the stores of the lost voters, in ascending order.
func (r *Region) without() (stores []uint64) {
	for _, p := range r.Lost {
		stores = append(stores, p.StoreId)
	}
	slices.Sort(stores)
	return stores
}

// byLog orders replicas by their logs, best first. The replica with the later last entry
// has every entry that the other saw committed.
func byLog(a, b *replica) int {
	x, y := a.report.RaftState, b.report.RaftState
	return cmp.Or(cmp.Compare(y.GetHardState().GetTerm(), x.GetHardState().GetTerm()), cmp.Compare(y.GetLastIndex(), x.GetLastIndex()))
}

// better orders replicas as future leaders, best first.
func better(a, b *replica) int {
	x, y := a.report.RaftState.GetHardState(), b.report.RaftState.GetHardState()
	return cmp.Or(byLog(a, b), cmp.Compare(a.rank(), b.rank()), cmp.Compare(y.GetCommit(), x.GetCommit()), cmp.Compare(a.store, b.store))
}

// Take builds a survey from the reports of the remaining stores and the scheduler's known regions.
// The reports must list every replica that has a log.
func Take(lost []uint64, reports map[uint64][]*pdpb.PeerReport, known []*metapb.Region) *Survey {
	return take(lost, reports, storeMarks{}, known)
}

func take(lost []uint64, reports map[uint64][]*pdpb.PeerReport, marks storeMarks, known []*metapb.Region) *Survey {
	s := &Survey{reported: map[uint64]bool{}}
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
	for _, id := range slices.Sorted(maps.Keys(byRegion)) {
		s.judge(lost, reports, marks, byRegion[id], all, known)
	}
	slices.SortStableFunc(s.Regions, func(a, b Region) int { return bytes.Compare(a.Meta.StartKey, b.Meta.StartKey) })
	for _, r := range known {
		if s.reported[r.Id] {
			continue
		}
		unheard := slices.ContainsFunc(r.Peers, func(p *metapb.Peer) bool {
			_, heard := reports[p.StoreId]
			return !heard && !slices.Contains(lost, p.StoreId)
		})
		if unheard || slices.ContainsFunc(all, func(other *metapb.Region) bool { return overlap(r, other) }) {
			continue
		}
		if unsure := marks.mayOmit(r, missingOn(r, reports, nil)); len(unsure) > 0 {
			s.Stuck = append(s.Stuck, Stuck{r.Id, fmt.Sprintf(omitted, unsure)})
		} else {
			s.Gone = append(s.Gone, r)
		}
	}
	return s
}

// judge classifies one region by its remaining replicas.
func (s *Survey) judge(lost []uint64, reports map[uint64][]*pdpb.PeerReport, marks storeMarks, left []*replica, all, known []*metapb.Region) {
	slices.SortFunc(left, better)
	meta := left[0].meta()
	var old, silent []uint64
	for _, r := range left {
		if r.isOld() {
			old = append(old, r.store)
		}
		if r.isSilent() {
			silent = append(silent, r.store)
		}
	}
	slices.Sort(old)
	missing := missingOn(meta, reports, left)
	lost = slices.Concat(lost, silent, missing)
	forced := slices.ContainsFunc(left, (*replica).isForced)
	if hasMajority(meta, lost) && !forced {
		s.Healthy++
		return
	}
	stuck := func(format string, args ...any) {
		s.Stuck = append(s.Stuck, Stuck{meta.Id, fmt.Sprintf(format, args...)})
	}
	for _, other := range all {
		if other.Id != meta.Id && other.GetRegionEpoch().GetVersion() > meta.GetRegionEpoch().GetVersion() && overlap(other, meta) {
			// The replica missed a merge, which is harmless, or a split, which is not.
			if slices.ContainsFunc(known, func(k *metapb.Region) bool { return k.Id == meta.Id }) {
				stuck("its remaining replicas are older than region %d, which has some of its keys", other.Id)
			}
			return
		}
	}
	i := slices.IndexFunc(left, func(r *replica) bool {
		role := r.self().GetRole()
		return r.self() != nil && (r.isForced() || role == metapb.PeerRole_Voter || role == metapb.PeerRole_IncomingVoter)
	})
	best := left[max(i, 0)]
	if best.self() == nil {
		stuck("its most complete replica, on store %d, was removed from it", best.store)
		return
	}
	if i < 0 {
		// A learner leads only without any voter. Another replica may have a vote and not know it yet.
		lost = append(lost, storesOf(left[1:])...)
	}
	switch state := best.report.RegionState; {
	case best.isOld():
		lost = slices.DeleteFunc(lost, func(store uint64) bool { return store == best.store })
	case state.State == raft_serverpb.PeerState_Merging:
		stuck("it is being merged into region %d; the merge may finish once that region has recovered", state.GetMergeState().GetTarget().GetId())
		return
	case state.State == raft_serverpb.PeerState_Unavailable:
		stuck("its replica on store %d is quarantined", best.store)
		return
	}
	if unsure := marks.mayOmit(meta, missing); !forced && len(unsure) > 0 {
		stuck(omitted, unsure)
		return
	}
	if late := marks.mayGetReplica(best, left, reports, missing); !forced && couldElectAnother(meta, lost, late) {
		stuck("stores %v have no replica of it, and could elect a second leader if they get one; "+
			"if it still has no leader after a few minutes, stop one of them and name it as lost too", late)
		return
	}
	r := Region{Meta: best.meta(), Leader: best.self(), Forced: best.report.IsForceLeader, Left: storesOf(left), Old: old,
		Term: best.report.RaftState.GetHardState().GetTerm(), Last: best.report.RaftState.GetLastIndex(), Commit: best.report.RaftState.GetHardState().GetCommit()}
	for _, p := range r.Meta.Peers {
		if slices.Contains(lost, p.StoreId) && p.Role != metapb.PeerRole_Learner {
			r.Lost = append(r.Lost, p)
		}
	}
	if byLog(left[0], best) < 0 {
		r.Ahead = left[0].store
	}
	s.Regions = append(s.Regions, r)
}

// Outdated returns the known regions that could make the scheduler reject the new leaders'
// reports as stale, because the remaining replicas may have an older epoch or term.
func (s *Survey) Outdated(known []*metapb.Region) (ids []uint64) {
	for _, k := range known {
		if slices.ContainsFunc(s.Regions, func(r Region) bool {
			return k.Id == r.Meta.Id ||
				!s.reported[k.Id] && k.GetRegionEpoch().GetVersion() >= r.Meta.GetRegionEpoch().GetVersion() && overlap(k, r.Meta)
		}) {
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

func overlap(a, b *metapb.Region) bool {
	return (len(b.EndKey) == 0 || bytes.Compare(a.StartKey, b.EndKey) < 0) &&
		(len(a.EndKey) == 0 || bytes.Compare(b.StartKey, a.EndKey) < 0)
}

// Fingerprint returns a hash that is equal for surveys with the same actions and the same losses.
func (s *Survey) Fingerprint(lost []uint64) string {
	var text strings.Builder
	fmt.Fprintln(&text, lost)
	for _, r := range s.Regions {
		fmt.Fprintln(&text, r.Meta.Id, r.Meta.RegionEpoch, r.Leader, r.Term, r.Last, r.Left, r.Old)
	}
	for _, r := range s.Gone {
		fmt.Fprintln(&text, r.Id)
	}
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE([]byte(text.String())))
}
