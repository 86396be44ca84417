package members

import (
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/tests/sim"
)

// Replicas is the lowest number of replicas that a run configures.
const Replicas = 3

// mostLateOperators is several times what the worst cluster needs to come to rest.
const mostLateOperators = 500

// beginning is what the scheduler knew of a region at an operator's first command.
type beginning struct {
	region  *metapb.Region
	intact  int      // voters that were not damaged
	healthy []uint64 // the stores of the voters that there was no need to replace
	unwell  []uint64 // those of the other voters
}

// noteOperator records the beginning of a region's operator, unless it is known.
func (t *Term) noteOperator(region uint64) {
	t.group.busy = t.group.World.Now()
	v := t.Cluster.View()
	r := v.Region(region)
	if r == nil || t.began[region] != nil {
		return
	}
	t.checkGate(v, region)
	b := &beginning{region: r.Meta}
	for _, store := range voters(r.Meta) {
		p := r.Peer(store)
		if !v.Damaged(p) {
			b.intact++
		}
		if v.Damaged(p) || r.Pending(p) || r.DownFor(p) > 0 || v.Health(store) != cluster.Up || v.Store(store).Leaving() {
			b.unwell = append(b.unwell, store)
		} else {
			b.healthy = append(b.healthy, store)
		}
	}
	t.began[region] = b
}

// checkGate requires that a young term balances only when it has heard of every region that it loaded.
func (t *Term) checkGate(v *cluster.View, region uint64) {
	o, err := t.Coordinator.Find(region)
	if err != nil || o.Origin != operator.Balance || settings.ForStores(o.By) || v.Now.Sub(t.loaded) >= time.Minute {
		return
	}
	for _, r := range v.Scan(nil, nil, 0) {
		if r.Seen.IsZero() {
			t.fail("%s begins before region %d has reported", o.Name, r.ID())
		}
	}
}

// checkOperator compares a region with its state before an operator that has ended.
func (t *Term) checkOperator(o operator.Record) {
	g, b := t.group, t.began[o.Region]
	g.busy = g.World.Now()
	delete(t.began, o.Region)
	delete(t.began, o.Also)
	if g.healed {
		if g.lateOperators++; g.lateOperators > mostLateOperators {
			t.fail("the scheduler oscillates: %d operators have run since the faults ended, the last being %+v", g.lateOperators, o)
		}
	}
	if b == nil || o.Status != operator.Success || o.Origin == operator.User {
		return
	}
	if o.Origin == operator.Repair {
		g.Tally.Counts[sim.Repairs]++
	} else {
		g.Tally.Counts[sim.BalanceOperators]++
	}
	r := t.Cluster.RegionAt(b.region.StartKey) // after a merge it is the target
	if r == nil || r.ID() != o.Region && r.ID() != o.Also {
		return
	}
	all := voters(r.Meta)
	healthy := slices.DeleteFunc(slices.Clone(all), func(store uint64) bool { return slices.Contains(b.unwell, store) })
	switch {
	case len(all) < min(b.intact, Replicas):
		t.fail("%s has left too few voters: %v became %v", o.Name, b.region, r.Meta)
	case len(healthy) < min(len(b.healthy), Replicas):
		t.fail("%s has removed a healthy voter and kept stores %v: %v became %v", o.Name, b.unwell, b.region, r.Meta)
	case g.Zones(all) < min(g.Zones(b.healthy), Replicas):
		t.fail("%s has lowered the isolation: %v became %v", o.Name, b.region, r.Meta)
	}
}

// voters returns the stores of the peers that vote once a joint change has ended.
func voters(r *metapb.Region) (stores []uint64) {
	for _, p := range r.Peers {
		if p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_IncomingVoter {
			stores = append(stores, p.StoreId)
		}
	}
	return stores
}
