package recovery

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// voterSets returns the stores of a region's incoming and outgoing voters. The two sets differ only
// in a joint configuration.
func voterSets(r *metapb.Region) (sets [2][]uint64) {
	for i, role := range []metapb.PeerRole{metapb.PeerRole_IncomingVoter, metapb.PeerRole_DemotingVoter} {
		for _, p := range r.Peers {
			if p.Role == metapb.PeerRole_Voter || p.Role == role {
				sets[i] = append(sets[i], p.StoreId)
			}
		}
	}
	return sets
}

// countIn returns how many of the voters are among stores.
func countIn(voters, stores []uint64) (n int) {
	for _, store := range voters {
		if slices.Contains(stores, store) {
			n++
		}
	}
	return n
}

// hasMajority reports whether a region can elect a leader without the lost stores. A joint
// configuration needs a majority of both sets of voters.
func hasMajority(r *metapb.Region, lost []uint64) bool {
	for _, voters := range voterSets(r) {
		if len(voters) > 0 && len(voters)-countIn(voters, lost) <= len(voters)/2 {
			return false
		}
	}
	return true
}

// missingOn returns the remaining stores that lack their replica of a region, for example because
// they missed the split that created it.
func missingOn(r *metapb.Region, reports map[uint64][]*pdpb.PeerReport, left []*replica) (stores []uint64) {
	for _, p := range r.Peers {
		if _, heard := reports[p.StoreId]; heard && !slices.ContainsFunc(left, func(l *replica) bool { return l.store == p.StoreId }) {
			stores = append(stores, p.StoreId)
		}
	}
	slices.Sort(stores)
	return stores
}

// mayGetReplica returns those of the stores that may still get a voting replica of a region: from a
// candidate, or by applying a split. A quarantined replica supplies none, a restored store takes
// none from a candidate, and the parts of an older copy are older copies too. The reports do not
// show tombstones, so the result may be too large.
func (s *Survey) mayGetReplica(leader *replica, left []*replica, stores []uint64) []uint64 {
	hasCandidate := slices.ContainsFunc(left, func(r *replica) bool { return !r.isSilent() && r.self() != nil })
	isOld := func(report *pdpb.PeerReport) bool { return extpb.PeerReport(report).OldCopy() }
	maySplit := func(report *pdpb.PeerReport) bool {
		other := report.GetRegionState().GetRegion()
		return other != nil && !isOld(report) && rangeOf(other).overlaps(rangeOf(leader.meta()))
	}
	return slices.DeleteFunc(slices.Clone(stores), func(store uint64) bool {
		restored := s.restored[store] || slices.ContainsFunc(s.reports[store], isOld)
		return (restored || !hasCandidate) && !slices.ContainsFunc(s.reports[store], maySplit)
	})
}

// couldElectAnother reports whether the late stores, once they have their replicas, could elect a
// leader beside a forced one. They count as lost, but are alive. A forced leader commits with a
// majority of the other voters, so the rest of those could join them.
func couldElectAnother(r *metapb.Region, lost, late []uint64) bool {
	for _, voters := range voterSets(r) {
		others := len(voters) - countIn(voters, lost)
		if len(voters) > 0 && countIn(voters, late)+(others-1)/2 <= len(voters)/2 {
			return false
		}
	}
	return len(late) > 0
}
