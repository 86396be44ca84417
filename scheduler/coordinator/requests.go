package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
)

// RegionNotFound means that no region has this id.
type RegionNotFound struct{ Region uint64 }

func (e *RegionNotFound) Error() string { return fmt.Sprintf("region %d: not found", e.Region) }

// Code returns "not_found".
func (e *RegionNotFound) Code() string { return errcode.NotFound }

// TransferLeader transfers the leadership of a region to a store.
func (c *Coordinator) TransferLeader(region, store uint64) (operator.Record, error) {
	return c.submit(region, func(v *cluster.View, r *cluster.Region) (*operator.Operator, error) {
		o, err := operator.NewTransfer(v, r, store)
		if err == nil {
			o.Then = c.afterTransfer(v, r, store)
		}
		return o, err
	})
}

// AddPeer gives a region one more replica.
func (c *Coordinator) AddPeer(ctx context.Context, region, store uint64) (operator.Record, error) {
	return c.submit(region, func(v *cluster.View, r *cluster.Region) (*operator.Operator, error) {
		if err := c.fit(v, r, store); err != nil {
			return nil, err
		}
		goal := operator.GoalOf(r)
		goal.Voters = append(goal.Voters, store)
		return c.build(ctx, v, "add-peer", r, goal)
	})
}

// RemovePeer removes a region's replica from a store.
func (c *Coordinator) RemovePeer(ctx context.Context, region, store uint64) (operator.Record, error) {
	return c.submit(region, func(v *cluster.View, r *cluster.Region) (*operator.Operator, error) {
		if r.Peer(store) == nil {
			return nil, &placement.NotFit{Store: store, Why: "holds no replica of the region"}
		}
		return c.build(ctx, v, "remove-peer", r, without(operator.GoalOf(r), store))
	})
}

// TransferPeer moves a replica from one store to another.
func (c *Coordinator) TransferPeer(ctx context.Context, region, from, to uint64) (operator.Record, error) {
	return c.submit(region, func(v *cluster.View, r *cluster.Region) (*operator.Operator, error) {
		if r.Peer(from) == nil {
			return nil, &placement.NotFit{Store: from, Why: "holds no replica of the region"}
		}
		if err := c.fit(v, r, to); err != nil {
			return nil, err
		}
		goal := without(operator.GoalOf(r), from)
		goal.Voters = append(goal.Voters, to)
		return c.build(ctx, v, "transfer-peer", r, goal)
	})
}

// TransferRegion moves all replicas of a region to stores.
func (c *Coordinator) TransferRegion(ctx context.Context, region uint64, stores []uint64) (operator.Record, error) {
	return c.submit(region, func(v *cluster.View, r *cluster.Region) (*operator.Operator, error) {
		for _, s := range stores {
			if r.Peer(s) != nil {
				continue
			}
			if err := c.fit(v, r, s); err != nil {
				return nil, err
			}
		}
		return c.build(ctx, v, "transfer-region", r, operator.Goal{Voters: stores})
	})
}

// Split splits a region at keys, or in the middle as found by the policy.
func (c *Coordinator) Split(region uint64, policy pdpb.CheckPolicy, keys [][]byte) (operator.Record, error) {
	return c.submit(region, func(_ *cluster.View, r *cluster.Region) (*operator.Operator, error) {
		return operator.NewSplit(r, policy, keys)
	})
}

// Merge merges a region into an adjacent one.
func (c *Coordinator) Merge(ctx context.Context, source, target uint64) (operator.Record, error) {
	return c.submit(source, func(v *cluster.View, r *cluster.Region) (*operator.Operator, error) {
		into := v.Region(target)
		if into == nil {
			return nil, &RegionNotFound{target}
		}
		if err := c.snapshot(v).KeepsIsolated(r, operator.GoalOf(into).Voters); err != nil {
			return nil, err
		}
		return operator.NewMerge(v, r, into, c.newID(ctx))
	})
}

// submit builds and admits an operator for a user's request. plan returns nil, nil if
// there is nothing to do.
func (c *Coordinator) submit(region uint64, plan func(*cluster.View, *cluster.Region) (*operator.Operator, error)) (operator.Record, error) {
	v := c.o.Cluster.View()
	r := v.Region(region)
	if r == nil {
		return operator.Record{}, &RegionNotFound{region}
	}
	o, err := plan(v, r)
	if err != nil || o == nil {
		return operator.Record{}, err
	}
	o.Origin = operator.User
	record, err := c.add(o)
	if err == nil && !slices.Contains([]string{"split-region", "merge-region", scatterName}, o.Name) {
		c.mu.Lock()
		c.placed = append(c.placed, region)
		c.mu.Unlock()
	}
	return record, err
}

func (c *Coordinator) build(ctx context.Context, v *cluster.View, name string, r *cluster.Region, goal operator.Goal) (*operator.Operator, error) {
	f := c.snapshot(v)
	if err := f.KeepsIsolated(r, goal.Voters); err != nil {
		return nil, err
	}

	goal.Voters, goal.Leader = f.ByZone(r, goal.Voters, goal.Leader)
	o, err := operator.Build(v, name, r, goal, c.newID(ctx))
	if err == nil {
		o.Then = cmp.Or(c.then(v.Replicas, len(goal.Voters)), afterMove(f, r, goal.Voters))
	}
	return o, err
}

// then describes how the scheduler will treat a region with the wrong number of replicas.
func (c *Coordinator) then(wanted, has int) string {
	text := fmt.Sprintf("that makes %d replicas, and replication.max-replicas is %d", has, wanted)
	if has == 1 {
		text = fmt.Sprintf("that leaves 1 replica, and replication.max-replicas is %d", wanted)
	}
	switch {
	case has == wanted:
		return ""
	case !c.Settings().Schedule.EnableReplicaChecker:
		return text + ": it stays so, because schedule.enable-replica-checker is off"
	case has == wanted+1:
		return text + ": the scheduler then removes one of the others"
	case has > wanted:
		return text + fmt.Sprintf(": the scheduler then removes %d of the others", has-wanted)
	case has == wanted-1:
		return text + ": the scheduler then makes a new one on a store that can take it"
	}
	return text + fmt.Sprintf(": the scheduler then makes %d new ones on stores that can take them", wanted-has)
}

func (c *Coordinator) fit(v *cluster.View, r *cluster.Region, store uint64) error {
	return c.snapshot(v).Fit(r, store)
}

// snapshot returns a forecast of a view without the running operators and the limits.
func (c *Coordinator) snapshot(v *cluster.View) *placement.Forecast {
	f := placement.NewForecast(v, c.Settings(), nil)
	c.mu.Lock()
	defer c.mu.Unlock()
	f.OnProbation = c.onProbation
	return f
}

func (c *Coordinator) newID(ctx context.Context) func() (uint64, error) {
	return func() (uint64, error) { return c.o.NewID(ctx) }
}

// without removes a store from goal.
func without(goal operator.Goal, store uint64) operator.Goal {
	is := func(s uint64) bool { return s == store }
	goal.Voters, goal.Learners = slices.DeleteFunc(goal.Voters, is), slices.DeleteFunc(goal.Learners, is)
	return goal
}
