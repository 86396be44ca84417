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
	Rebuilt []Rebuilt        // ranges whose remaining replicas cannot lead, in key order
	Gone    []*metapb.Region // ranges that lost all replicas, with the id of the region if it is known
	Stuck   []Stuck          // regions that cannot be recovered
	Healthy int              // regions that have a majority and stay unchanged

	// Earlier are the remaining stores of an earlier release. A region that such a store leads gets
	// no floor, so reads of its past may succeed with a part of the keys.
	Earlier []uint64

	lost    []uint64
	reports map[uint64][]*pdpb.PeerReport
	marks   storeMarks
	known   []*metapb.Region // as the scheduler has them
	stalled map[uint64]bool  // regions that a forced leader has failed to recover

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
	// discarded, because the replica is quarantined or the store runs an earlier release.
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

func (r *replica) version() uint64 { return r.meta().GetRegionEpoch().GetVersion() }

func (r *replica) isMerging() bool {
	return r.report.GetRegionState().GetState() == raft_serverpb.PeerState_Merging
}

func (r *replica) isDissolving() bool { return extpb.PeerReport(r.report).Dissolving() }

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
	return take(lost, reports, storeMarks{}, known, nil)
}

func take(lost []uint64, reports map[uint64][]*pdpb.PeerReport, marks storeMarks, known []*metapb.Region, stalled map[uint64]bool) *Survey {
	s := &Survey{
		lost: lost, reports: reports, marks: marks, known: known, stalled: stalled,
		reported: map[uint64]bool{}, claimed: map[uint64]bool{}, abandoned: map[uint64]bool{},
		stuckKeys: map[uint64]keyRange{},
	}
	byRegion := map[uint64][]*replica{}
	var all []*metapb.Region
	for _, store := range slices.Sorted(maps.Keys(reports)) {
		if !marks[store].followsExtendedPlan {
			s.Earlier = append(s.Earlier, store)
		}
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

// judgeUnreported skips the known regions that may have a replica which no report shows. It returns
// the other known regions.
func (s *Survey) judgeUnreported() (others []*metapb.Region) {
	for _, r := range s.known {
		if s.reported[r.Id] {
			others = append(others, r)
			continue
		}
		unheard := slices.ContainsFunc(r.Peers, func(p *metapb.Peer) bool {
			_, heard := s.reports[p.StoreId]
			return !heard && !slices.Contains(s.lost, p.StoreId)
		})
		unsure := s.marks.mayOmit(r, missingOn(r, s.reports, nil))
		switch {
		case unheard:
			s.covered = append(s.covered, rangeOf(r))
		case len(unsure) > 0 && !s.served.contains(rangeOf(r)):
			s.skip(r, omitted, unsure)
		default:
			others = append(others, r)
		}
	}
	return others
}

// judge classifies one region by its remaining replicas.
func (s *Survey) judge(left []*replica) {
	slices.SortFunc(left, better)
	if slices.ContainsFunc(left, (*replica).isDissolving) {
		s.abandon(left, "a recovery has begun to replace it")
		return
	}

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
	missing := missingOn(meta, s.reports, left)
	lost := slices.Concat(s.lost, silent, missing)
	forced := slices.ContainsFunc(left, (*replica).isForced)
	if hasMajority(meta, lost) && !forced && !s.isClosedForEver(left[0]) {
		s.Healthy++
		s.goOn(left[0], left, true)
		return
	}

	i := slices.IndexFunc(left, func(r *replica) bool {
		role := r.self().GetRole()
		return r.self() != nil && (r.isForced() || role == metapb.PeerRole_Voter || role == metapb.PeerRole_IncomingVoter)
	})
	best := left[max(i, 0)]
	if s.isSuperseded(best.meta()) {
		s.abandon(left, "its remaining replicas have missed a split or a merge")
		return
	}
	if i < 0 {
		// A learner leads only without any voter. Another replica may have a vote and not know it yet.
		lost = append(lost, storesOf(left[1:])...)
	}
	if best.isOld() {
		lost = slices.DeleteFunc(lost, func(store uint64) bool { return store == best.store })
	}
	if unsure := s.marks.mayOmit(meta, missing); !forced && len(unsure) > 0 {
		s.skip(meta, omitted, unsure)
		return
	}
	if late := s.marks.mayGetReplica(best, left, s.reports, missing); !forced && couldElectAnother(meta, lost, late) {
		s.skip(meta, "stores %v have no replica of it, and could elect a second leader if they get one; "+
			"if it still has no leader after a few minutes, stop one of them and name it as lost too", late)
		return
	}

	switch target := best.report.RegionState.GetMergeState().GetTarget(); {
	case best.self() == nil:
		s.abandon(left, "its most complete replica was removed from it")
	case best.isMerging() && s.mayStillMerge(target):
		s.skip(meta, "it is being merged into region %d, which has a majority and should finish that", target.Id)
	case best.isMerging():
		s.abandon(left, fmt.Sprintf("it is closed for a merge into region %d", target.GetId()))
	case !best.isOld() && best.report.RegionState.State == raft_serverpb.PeerState_Unavailable:
		s.abandon(left, "its most complete replica is quarantined")
	case s.hasMoreThanVoter(left[0], best):
		s.abandon(left, "its most complete replica is a learner, or is being removed")
	case s.stalled[meta.Id] && s.marks[best.store].followsExtendedPlan:
		s.abandon(left, "a forced leader has made no progress")
	default:
		s.force(best, left, lost, old)
	}
}

// hasMoreThanVoter reports whether a replica that cannot lead has usable entries which the best voter
// lacks. Forcing that voter would lose them. It may also never win, because the other replica may
// still have a vote in its configuration.
func (s *Survey) hasMoreThanVoter(r, voter *replica) bool {
	isIntact := !r.isSilent() && !r.isDamaged()
	return byLog(r, voter) < 0 && !voter.isForced() && isIntact && s.marks[r.store].followsExtendedPlan
}

// isSuperseded reports whether a later region has some keys of r.
func (s *Survey) isSuperseded(r *metapb.Region) bool {
	return slices.ContainsFunc(s.all.overlapping(rangeOf(r)), func(other *metapb.Region) bool {
		return other.Id != r.Id && other.GetRegionEpoch().GetVersion() > r.GetRegionEpoch().GetVersion()
	})
}

// isClosedForEver reports whether a replica waits for a merge into a region that is gone or about to be
// replaced. No replica of that target is then left to commit the merge, or to have it rolled back.
func (s *Survey) isClosedForEver(r *replica) bool {
	target := r.report.GetRegionState().GetMergeState().GetTarget().GetId()
	if !r.isMerging() || target == 0 || s.isSuperseded(r.meta()) {
		return false
	}
	return !s.reported[target] || s.abandoned[target]
}

// mayStillMerge reports whether the target of a merge can commit it without a recovery. A new region
// for the source's keys would then compete with the target. A target that needs a recovery leaves the
// named epoch when it demotes the lost voters.
func (s *Survey) mayStillMerge(target *metapb.Region) bool {
	if _, stuck := s.stuckKeys[target.GetId()]; stuck {
		return true
	}
	return slices.ContainsFunc(s.groups, func(g group) bool {
		now, named := g.meta.GetRegionEpoch(), target.GetRegionEpoch()
		hasLeft := named != nil && (now.GetVersion() > named.Version || now.GetConfVer() > named.ConfVer)
		return g.meta.Id == target.GetId() && g.healthy && !hasLeft
	})
}

// force records that a region continues under a forced leader.
func (s *Survey) force(best *replica, left []*replica, lost, old []uint64) {
	state := best.report.RaftState
	r := Region{
		Meta: best.meta(), Leader: best.self(), Forced: best.isForced(), Left: storesOf(left), Old: old,
		Term: state.GetHardState().GetTerm(), Last: state.GetLastIndex(), Commit: state.GetHardState().GetCommit(),
	}
	for _, p := range r.Meta.Peers {
		if slices.Contains(lost, p.StoreId) && p.Role != metapb.PeerRole_Learner {
			r.Lost = append(r.Lost, p)
		}
	}
	if byLog(left[0], best) < 0 {
		r.Ahead = left[0].store
	}
	s.Regions = append(s.Regions, r)
	s.goOn(best, left, false)
}

// goOn records that a region keeps the keys that its best replica has.
func (s *Survey) goOn(best *replica, left []*replica, healthy bool) {
	meta := best.meta()
	s.covered = append(s.covered, rangeOf(meta))
	s.groups = append(s.groups, group{meta, left, healthy})
	if source := extpb.PeerReport(best.report).MergeSource(); source != 0 {
		s.claimed[source] = true
	}

	for _, r := range left {
		isMember := slices.ContainsFunc(meta.Peers, func(p *metapb.Peer) bool { return p.Id == r.self().GetId() })
		switch {
		case r.version() >= best.version():
		case isMember && !r.isSilent():
			s.lagging = append(s.lagging, r)
		default:
			s.leftovers = append(s.leftovers, leftover{
				replica: r, why: "the replica has missed the split that created these keys' region", lastResort: r.isDamaged(),
			})
		}
	}
}

// abandon records that none of a region's replicas can lead it.
func (s *Survey) abandon(left []*replica, why string) {
	id := left[0].meta().Id
	s.abandoned[id] = true
	for _, r := range left {
		// The plan of a stalled region has promised an intact replica.
		lastResort := r.isDamaged() || s.stalled[id] && r.isSilent()
		s.leftovers = append(s.leftovers, leftover{replica: r, why: why, abandoned: true, lastResort: lastResort})
	}
}

// skip records that the recovery must leave a region alone.
func (s *Survey) skip(r *metapb.Region, format string, args ...any) {
	s.Stuck = append(s.Stuck, Stuck{r.Id, fmt.Sprintf(format, args...)})
	s.stuckKeys[r.Id] = rangeOf(r)
	s.covered = append(s.covered, rangeOf(r))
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
