package recovery

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// This file decides what becomes of each region: it has a majority, gets a forced leader, is
// abandoned in favour of new regions, or is skipped.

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
		if unheard {
			s.covered = append(s.covered, rangeOf(r))
		} else {
			others = append(others, r)
		}
	}
	return others
}

// judge classifies one region by its remaining replicas.
func (s *Survey) judge(left []*replica) {
	slices.SortFunc(left, better)
	if hasBegunToDissolve(left) {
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
	if late := s.mayGetReplica(best, left, missing); !forced && couldElectAnother(meta, lost, late) {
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
	case hasMoreThanVoter(left[0], best):
		s.abandon(left, "its most complete replica is a learner, or is being removed")
	case s.stalled[meta.Id]:
		s.abandon(left, "a forced leader has made no progress")
	default:
		s.force(best, left, lost, old)
	}
}

// hasBegunToDissolve reports whether one of the newest replicas of a region is dissolving. An older one
// only supplies keys that the region has split off, and the region goes on without it.
func hasBegunToDissolve(left []*replica) bool {
	newest := slices.MaxFunc(left, func(a, b *replica) int { return cmp.Compare(a.version(), b.version()) })
	return slices.ContainsFunc(left, func(r *replica) bool { return r.isDissolving() && r.version() == newest.version() })
}

// hasMoreThanVoter reports whether a replica that cannot lead has usable entries which the best voter
// lacks. Forcing that voter would lose them. It may also never win, because the other replica may
// still have a vote in its configuration.
func hasMoreThanVoter(r, voter *replica) bool {
	isIntact := !r.isSilent() && !r.isDamaged()
	return byLog(r, voter) < 0 && !voter.isForced() && isIntact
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
