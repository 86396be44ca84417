package planner

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/internal/plan"
)

// maxShown is how many previews are remembered, to say in detail why their commits are stale.
const maxShown = 16

// Stage adds a change to the staged ones.
func (p *Planner) Stage(ctx context.Context, c admin.PlanChange) error {
	return p.change(ctx, func(r *plan.Record) (event string, err error) {
		if r.Staged, err = plan.Stage(p.o.Cluster.View(), r.Staged, c); err != nil {
			return "", err
		}
		if data, _ := json.Marshal(r.Staged); len(data) > maxRecordBytes/3 {
			return "", plan.Reject("the staged changes would exceed %d KiB: commit these first", maxRecordBytes/3>>10)
		}
		return "staged: " + c.String(), nil
	})
}

// Clear drops the staged changes.
func (p *Planner) Clear(ctx context.Context) error {
	return p.change(ctx, func(r *plan.Record) (event string, _ error) {
		if len(r.Staged) > 0 {
			event = "no longer staged: " + plan.Describe(r.Staged)
		}
		r.Staged = []admin.PlanChange{}
		return event, nil
	})
}

// Preview computes what the staged changes would do.
func (p *Planner) Preview(ctx context.Context) (*admin.PlanPreview, error) {
	if err := p.previewing.Acquire(ctx); err != nil { // one at a time, because each takes a core
		return nil, err
	}
	defer p.previewing.Release()
	r := p.current()
	in, err := p.input(ctx, r)
	if err != nil {
		return nil, err
	}
	preview, err := plan.Preview(in, r)
	if err != nil {
		return nil, err
	}
	basis := plan.BasisOf(in, r)
	p.mu.Lock()
	defer p.mu.Unlock()
	if !slices.ContainsFunc(p.shown, func(b plan.Basis) bool { return b.Since(basis) == "" }) {
		p.shown = append(p.shown[max(0, len(p.shown)+1-maxShown):], basis)
	}
	return preview, nil
}

// input returns the cluster for a preview or a commit.
func (p *Planner) input(ctx context.Context, r *plan.Record) (plan.Input, error) {
	in, unknown := p.o.Input(ctx)
	switch {
	case r.Active():
		return in, plan.Reject("plan %d was committed with the fingerprint %s, and is not over: wait for it, or run flotilla plan cancel",
			r.Committed.Number, r.Committed.Fingerprint)
	case len(r.Staged) == 0:
		return in, plan.Reject("no change is staged: begin with flotilla plan join, drain, replace, relabel or replicas")
	case unknown != "":
		return in, plan.Reject("the cluster is not settled: %s", unknown)
	}
	return in, nil
}

// Commit starts the staged changes, if their basis is still that of the preview with the fingerprint.
func (p *Planner) Commit(ctx context.Context, fingerprint string) error {
	fingerprint = strings.ToLower(strings.TrimSpace(fingerprint))
	if err := plan.CheckFingerprint(fingerprint); err != nil {
		return err
	}
	p.changing.Lock()
	defer p.changing.Unlock()
	err := p.update(ctx, func(r *plan.Record) (string, error) {
		in, err := p.fresh(ctx, r, fingerprint)
		if err != nil {
			return "", err
		}
		if reasons := plan.Unsettled(in, r.Staged); len(reasons) > 0 {
			return "", plan.Reject("the cluster is not settled: %s", strings.Join(reasons, "; "))
		}
		preview, err := plan.Preview(in, r)
		if err != nil {
			return "", err
		}
		mark, err := p.o.NewID(ctx)
		if err != nil {
			return "", err
		}
		if in, err = p.fresh(ctx, r, fingerprint); err != nil { // a large cluster may have changed meanwhile
			return "", err
		}
		r.Commit(in, preview, mark)
		return fmt.Sprintf("plan %d committed: %s", r.Committed.Number, plan.Describe(r.Committed.Changes)), nil
	})
	if err == nil {
		p.applyPending(ctx)
	}
	return err
}

// fresh returns the cluster, or an error if the staged changes cannot be committed with a fingerprint.
func (p *Planner) fresh(ctx context.Context, r *plan.Record, fingerprint string) (plan.Input, error) {
	if last := r.Committed; last != nil && last.Fingerprint == fingerprint {
		return plan.Input{}, plan.Reject("this plan has been committed already, as plan %d, which is %s", last.Number, last.State)
	}
	in, err := p.input(ctx, r)
	if err != nil {
		return in, err
	}
	p.mu.Lock()
	shown := p.shown
	p.mu.Unlock()
	return in, plan.BasisOf(in, r).Match(fingerprint, shown)
}

// Pause keeps the committed plan from beginning further moves.
func (p *Planner) Pause(ctx context.Context) error {
	return p.change(ctx, func(r *plan.Record) (string, error) { return p.enter(r, admin.PlanPaused, "paused") })
}

// Resume continues a paused plan.
func (p *Planner) Resume(ctx context.Context) error {
	return p.change(ctx, func(r *plan.Record) (string, error) {
		if c := r.Committed; c != nil && c.State == admin.PlanStopped {
			return "", plan.Reject("plan %d is not paused but stopped, and continues by itself when the cause is gone: %s", c.Number, c.WaitsFor)
		}
		return p.enter(r, admin.PlanRunning, "resumed")
	})
}

// Cancel ends the committed plan and withdraws its changes. Stores that it has admitted stay.
func (p *Planner) Cancel(ctx context.Context) error {
	p.changing.Lock()
	defer p.changing.Unlock()
	err := p.update(ctx, func(r *plan.Record) (string, error) {
		event, err := p.enter(r, admin.PlanCanceled, "canceled")
		r.Pending = true
		return event, err
	})
	if err == nil {
		p.applyPending(ctx)
	}
	return err
}

// enter gives the committed plan a state.
func (p *Planner) enter(r *plan.Record, state, what string) (event string, err error) {
	c := r.Committed
	switch {
	case c == nil:
		return "", plan.Reject("no plan has been committed")
	case c.Over():
		return "", plan.Reject("plan %d is %s already", c.Number, c.State)
	case c.State == state:
		return "", nil
	}
	if c.State, c.WaitsFor = state, ""; c.Over() {
		c.Ended = p.o.Env.Now().UTC()
	}
	return fmt.Sprintf("plan %d %s", c.Number, what), nil
}
