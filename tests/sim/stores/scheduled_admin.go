package stores

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/members"
)

// administrator sends one request after another. It waits until the member is done with each, so
// only the metadata store can reorder their effects.
type administrator struct {
	*scheduled
	knobs []*knob
}

func newAdministrator(s *scheduled) *administrator {
	a := &administrator{scheduled: s, knobs: []*knob{eviction(1 + s.rand.Uint64N(uint64(s.founders))), pause(settings.BalanceRegion)}}
	if s.rand.IntN(3) == 0 {
		a.knobs = append(a.knobs, extraReplica())
	}
	for _, machine := range s.doomed {
		a.knobs = append(a.knobs, leaving(uint64(machine)))
	}
	a.pause()
	return a
}

func (a *administrator) pause() {
	a.world.After(a.upTo(2*a.adminGap)>>a.rand.IntN(3), func() {
		switch t := a.group.Serving(); {
		case a.cluster.resting && a.inTheWay() == nil:
		case t == nil:
			a.pause()
		default:
			t.Call(func(ctx context.Context) error { return a.request(ctx, t) }, func(error) { a.pause() })
		}
	})
}

// request runs at the leader.
func (a *administrator) request(ctx context.Context, t *members.Term) error {
	a.requireKept(t)
	switch k := a.inTheWay(); {
	case k != nil && a.cluster.resting:
		return a.turn(ctx, t, k, false)
	case a.rand.IntN(4) == 0:
		return a.operate(ctx, t)
	}
	k, on := a.knobs[a.rand.IntN(len(a.knobs))], a.rand.IntN(2) == 0
	err := a.turn(ctx, t, k, on)
	if err != nil || a.rand.IntN(4) == 0 { // it changes its mind while the first change may be under way
		t.Sleep(a.upTo(2 * time.Second))
		err = a.turn(ctx, t, k, !on)
	}
	return err
}

// inTheWay returns a knob that may keep the cluster from coming to rest, or nil.
func (a *administrator) inTheWay() *knob {
	for _, k := range a.knobs {
		if k.offAtRest && (k.acknowledged || k.doubtful) {
			return k
		}
	}
	return nil
}

func (a *administrator) turn(ctx context.Context, t *members.Term, k *knob, on bool) error {
	k.doubtful = k.doubtful || on != k.acknowledged
	err := k.set(ctx, t, on)
	a.world.Sayf("member %d: the administrator sets %s to %v: %v", t.Member(), k.name, on, err)
	if err == nil {
		k.acknowledged, k.doubtful = on, false
		a.cluster.tally.Counts[sim.Settings]++
	}
	return err
}

// operate requests an operator that keeps the number of a region's replicas.
func (a *administrator) operate(ctx context.Context, t *members.Term) (err error) {
	regions := t.Cluster.Scan(nil, nil, 0)
	if len(regions) == 0 {
		return nil
	}
	r := regions[a.rand.IntN(len(regions))]
	from, to := pick(a.rand, r.Meta.Peers).StoreId, uint64(1+a.rand.IntN(len(a.cluster.Machines)))
	switch key := splitKeyIn(r.Meta, a.rand); {
	case key != nil && a.rand.IntN(2) == 0:
		_, err = t.Coordinator.Split(r.ID(), pdpb.CheckPolicy_USEKEY, [][]byte{key})
	case r.Peer(to) != nil:
		_, err = t.Coordinator.TransferLeader(r.ID(), to)
	default:
		_, err = t.Coordinator.TransferPeer(ctx, r.ID(), from, to)
	}
	return err
}

// requireKept requires a valid term to show what the administrator has set.
func (a *administrator) requireKept(t *members.Term) {
	for _, k := range a.knobs {
		if !k.doubtful && k.get(t) != k.acknowledged {
			a.world.Fail("member %d: %s was set to %v, and that is lost", t.Member(), k.name, k.acknowledged)
		}
	}
}
