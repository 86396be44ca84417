package planner

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/plan"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// applyPending makes or withdraws the changes of the committed plan, if that is pending. After a
// failure it stays pending, and the next Step tries again. REQUIRES: p.changing.
func (p *Planner) applyPending(ctx context.Context) {
	r := p.current()
	if !r.Pending {
		return
	}
	each := p.apply
	if r.Committed.State == admin.PlanCanceled {
		each = p.withdraw
	}
	failed := each(ctx, r)
	err := p.update(ctx, func(stored *plan.Record) (string, error) {
		if stored.Committed.State != r.Committed.State { // a write with an unknown outcome has taken effect
			return "", nil
		}
		if stored.Pending, stored.Committed.WaitsFor = failed != nil, ""; failed != nil {
			stored.Committed.WaitsFor = "its changes could not be made yet: " + failed.Error()
		}
		return "", nil
	})
	p.warn(ctx, err)
}

func (p *Planner) warn(ctx context.Context, err error) {
	if err != nil && ctx.Err() == nil {
		p.o.Logger.Warn("cannot store the state of the plan, trying again", "err", err)
	}
}

// apply makes the changes. The drains come last, because they require enough other stores.
func (p *Planner) apply(ctx context.Context, r *plan.Record) error {
	for _, c := range r.Committed.Changes {
		var err error
		switch c.Kind {
		case admin.PlanJoin, admin.PlanReplace:
			err = p.o.Cluster.Admit(ctx, plan.Admitted(c))
		case admin.PlanRelabel:
			err = p.o.Cluster.SetLabels(ctx, c.Store, plan.Labels(c.Labels), false)
		case admin.PlanReplicas:
			err = p.setReplicas(ctx, plan.ReplicasValue(c.Replicas))
		}
		if !made(err) {
			return err
		}
	}
	for _, c := range r.Committed.Changes {
		if id := plan.Drained(c); id != 0 {
			if err := p.o.Cluster.RemoveStore(ctx, id); !made(err) {
				return err
			}
		}
	}
	return nil
}

// withdraw restores what the changes have replaced, unless an administrator has changed it since.
func (p *Planner) withdraw(ctx context.Context, r *plan.Record) error {
	for _, c := range r.Committed.Changes {
		var err error
		switch {
		case plan.Drained(c) != 0 && !slices.Contains(r.Former.Leaving, c.Store):
			err = p.o.Cluster.KeepStore(ctx, c.Store)
		case c.Kind == admin.PlanRelabel:
			err = p.restoreLabels(ctx, c, maps.Clone(r.Former.Labels[c.Store]))
		case c.Kind == admin.PlanReplicas && p.o.Cluster.Replicas() == c.Replicas:
			err = p.setReplicas(ctx, r.Former.Override)
		}
		if !made(err) {
			return err
		}
	}
	return nil
}

func (p *Planner) restoreLabels(ctx context.Context, c admin.PlanChange, former map[string]string) error {
	s, err := p.o.Cluster.Store(c.Store)
	if err != nil {
		return err
	}
	maps.DeleteFunc(former, func(key, _ string) bool { return s.Label(key) != c.Labels[key] })
	return p.o.Cluster.SetLabels(ctx, c.Store, plan.Labels(former), false)
}

// setReplicas sets the number of replicas, or without a value returns it to the configuration.
func (p *Planner) setReplicas(ctx context.Context, value json.RawMessage) error {
	if len(value) == 0 {
		value = json.RawMessage("null")
	}
	return p.o.ChangeSettings(ctx, func(c *settings.Changes) error { return c.Set(map[string]json.RawMessage{plan.ReplicasKey: value}) })
}

// made reports whether a change of a store needs no second attempt.
func made(err error) bool { return err == nil || errors.As(err, new(*cluster.StoreRemoved)) }
