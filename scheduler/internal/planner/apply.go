package planner

import (
	"bytes"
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

// apply makes the changes. It replaces only the values that the commit has seen, so that repeating it
// undoes nothing that an administrator has done since. The drains come last, because they require
// enough other stores.
func (p *Planner) apply(ctx context.Context, r *plan.Record) error {
	for _, c := range r.Committed.Changes {
		var err error
		switch c.Kind {
		case admin.PlanJoin, admin.PlanReplace:
			if s, _ := p.o.Cluster.Store(plan.Admitted(c)); s != nil && s.Staged() {
				err = p.o.Cluster.Admit(ctx, s.Meta.Id)
			}
		case admin.PlanRelabel:
			err = p.swapLabels(ctx, c.Store, r.Former.Labels[c.Store], c.Labels)
		case admin.PlanReplicas:
			err = p.swapReplicas(ctx, r.Former.Override, plan.ReplicasValue(c.Replicas))
		}
		if !made(err) {
			return err
		}
	}
	for _, c := range r.Committed.Changes {
		if s, _ := p.o.Cluster.Store(plan.Drained(c)); s != nil && !s.Leaving() {
			if err := p.o.Cluster.RemoveStore(ctx, s.Meta.Id); !made(err) {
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
			err = p.swapLabels(ctx, c.Store, c.Labels, r.Former.Labels[c.Store])
		case c.Kind == admin.PlanReplicas:
			err = p.swapReplicas(ctx, plan.ReplicasValue(c.Replicas), r.Former.Override)
		}
		if !made(err) {
			return err
		}
	}
	return nil
}

// swapLabels sets those labels of a store that still have their old values.
func (p *Planner) swapLabels(ctx context.Context, store uint64, old, labels map[string]string) error {
	s, err := p.o.Cluster.Store(store)
	if err != nil {
		return err
	}
	labels = maps.Clone(labels)
	if maps.DeleteFunc(labels, func(key, value string) bool { return s.Label(key) != old[key] || value == old[key] }); len(labels) == 0 {
		return nil
	}
	return p.o.Cluster.SetLabels(ctx, store, plan.Labels(labels), false)
}

// swapReplicas sets the number of replicas, if it still has its old value. Without a value, the number
// comes from the configuration.
func (p *Planner) swapReplicas(ctx context.Context, old, value json.RawMessage) error {
	if len(value) == 0 {
		value = json.RawMessage("null")
	}
	err := p.o.ChangeSettings(ctx, func(c *settings.Changes) error {
		if !bytes.Equal(c.Values[plan.ReplicasKey], old) {
			return errChanged
		}
		return c.Set(map[string]json.RawMessage{plan.ReplicasKey: value})
	})
	if errors.Is(err, errChanged) {
		return nil
	}
	return err
}

var errChanged = errors.New("the value has changed")

// made reports whether a change of a store needs no second attempt.
func made(err error) bool { return err == nil || errors.As(err, new(*cluster.StoreRemoved)) }
