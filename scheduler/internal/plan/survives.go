package plan

import (
	"math"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Survives returns how many more failures of each level all regions survive now. A store that does
// not answer or has stopped counts as lost, and so does a replica that is damaged or does not answer
// its leader.
func Survives(v *cluster.View, locationLabels []string) []admin.Survival {
	levels := levelsOf(v.Stores, locationLabels)
	t := newTolerance(levels, v.Stores, func(s *cluster.Store) bool { return !s.Answers(v.Now) || s.Stats.GetIsStopping() })
	var outgoing, incoming []uint64 // the two sets of voters, which differ while the members change
	for r := range v.Regions() {
		outgoing, incoming = outgoing[:0], incoming[:0]
		for _, p := range r.Meta.Peers {
			store := p.StoreId
			if v.Damaged(p) || slices.ContainsFunc(r.DownPeers, func(d *pdpb.PeerStats) bool { return d.GetPeer().GetId() == p.Id }) {
				store = 0 // no store has this id
			}
			if p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_DemotingVoter {
				outgoing = append(outgoing, store)
			}
			if p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_IncomingVoter {
				incoming = append(incoming, store)
			}
		}
		if t.add(outgoing); !slices.Equal(outgoing, incoming) {
			t.add(incoming)
		}
	}
	list := make([]admin.Survival, len(levels))
	for i, l := range levels {
		if list[i].Of = l.name(); t.least[i] != math.MaxInt { // there may be no region yet
			list[i].Failures = t.least[i]
		}
	}
	return list
}
