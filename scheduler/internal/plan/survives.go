package plan

import (
	"math"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/internal/replica"
)

// Survives returns how many more failures of each level all regions survive now. A replica counts
// as lost unless the health report counts it as well, its disk takes writes, and it reaches the
// other replicas that count.
func Survives(v *cluster.View, report *health.Report, locationLabels []string) []admin.Survival {
	up := make(map[uint64]*cluster.Store)
	for i := range report.Stores {
		if s := &report.Stores[i]; !s.Down() && replica.Writes(v.Now, v.Store(s.ID)) {
			up[s.ID] = v.Store(s.ID)
		}
	}
	links := replica.LinksOf(v.Now, v.Stores)
	levels := levelsOf(v.Stores, locationLabels)
	t := newTolerance(levels, v.Stores, func(s *cluster.Store) bool { return up[s.Meta.Id] == nil })
	var outgoing, incoming []uint64 // the two sets of voters, which differ while the members change
	for r := range v.Regions() {
		outgoing, incoming = outgoing[:0], incoming[:0]
		for _, p := range r.Meta.Peers {
			store := p.StoreId
			if s := up[store]; s == nil || replica.Judge(v.Now, r, p, s.Damaged, links) != replica.Well {
				store = 0 // no store has this id
			}
			if p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_DemotingVoter {
				outgoing = append(outgoing, store)
			}
			if p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_IncomingVoter {
				incoming = append(incoming, store)
			}
		}
		links.KeepConnected(outgoing)
		links.KeepConnected(incoming)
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
