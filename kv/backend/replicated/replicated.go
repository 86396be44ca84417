package replicated

import (
	"context"
	"sync"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// New returns a backend on s whose callers are tasks of e.
func New(s *raftstore.Store, e env.Env) backend.Backend { return replicated{s, e} }

type replicated struct {
	store *raftstore.Store
	env   env.Env
}

// Snapshot implements backend.Backend.
func (r replicated) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	read := raftstore.Read{Index: o.Index, Fresh: o.Fresh, ForWrite: o.ForWrite}
	view, err := r.store.ReadByLease(ref, read)
	if view == nil && err == nil {
		view, err = r.await(ctx, ref, read)
	}
	if err != nil {
		return nil, err
	}
	view.Context = ctx
	return view, nil
}

// await reads through the region's peer.
func (r replicated) await(ctx context.Context, ref region.Ref, o raftstore.Read) (*raftstore.Snapshot, error) {
	o.Trace = phase.From(ctx)
	defer o.Trace.Resume()
	a := &answer{ready: env.NewEvent(r.env)}
	r.store.SubmitRead(ref, o, a.give)
	if err := a.ready.Wait(ctx); err != nil {
		a.abandon()
		return nil, err
	}
	return a.view, a.err
}

// answer delivers a view to a caller that may have given up.
type answer struct {
	ready env.Event

	mu        sync.Mutex
	view      *raftstore.Snapshot
	err       error
	abandoned bool // the caller has stopped waiting
}

func (a *answer) give(view *raftstore.Snapshot, err error) {
	a.mu.Lock()
	a.view, a.err = view, err
	a.closeAbandoned()
	a.mu.Unlock()
	a.ready.Wake()
}

func (a *answer) abandon() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.abandoned = true
	a.closeAbandoned()
}

// closeAbandoned closes a delivered view if the caller has given up. REQUIRES: a.mu.
func (a *answer) closeAbandoned() {
	if a.abandoned && a.view != nil {
		a.view.Close()
	}
}

// Write implements backend.Backend.
func (r replicated) Write(ctx context.Context, ref region.Ref, w *backend.Write) error {
	applied, result := env.NewEvent(r.env), new(error)
	r.Submit(ref, w, func(err error) {
		*result = err
		applied.Wake()
	})
	if err := applied.Wait(ctx); err != nil {
		return err
	}
	return *result
}

// Submit implements backend.Backend.
func (r replicated) Submit(ref region.Ref, w *backend.Write, done func(error)) {
	r.store.Submit(ref, changeOf(w), done)
}

// OnLead implements backend.Backend.
func (r replicated) OnLead(f func(region, term uint64)) { r.store.OnLead(f) }

func changeOf(w *backend.Write) *raftstore.Write {
	return &raftstore.Write{
		Ops: w.Batch.Ops(), Ranges: w.Ranges, Unchanged: w.Unchanged, Floor: w.Floor, ResetTime: w.ResetTime,
		Term: w.Term, Link: w.Link, Needed: w.Needed, Trace: w.Trace,
	}
}
