package planner

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/plan"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// maxRecordBytes is below etcd's limit for one write. Staging stops at a third of it, which leaves
// room for a committed plan with the labels that it has replaced.
const maxRecordBytes = 1 << 20

// Options connects a Planner to its coordinator.
type Options struct {
	Cluster *cluster.Cluster
	KV      storage.KV // guarded by the term's leader key

	// Input returns the cluster as it is, and why no plan can be computed from that, if so.
	Input          func(context.Context) (in plan.Input, unknown string)
	ChangeSettings func(context.Context, func(*settings.Changes) error) error
	NewID          func(context.Context) (uint64, error)

	Event   func(ctx context.Context, kind, text string) // may be nil
	Changed func(admin.Plans)                            // may be nil

	Env    env.Env
	Logger *slog.Logger
}

// A Planner has the plans of one term. It is safe for concurrent use.
type Planner struct {
	o Options

	changing   env.Mutex // serializes changes of the record, and is held during their writes
	previewing *env.Slots
	unsure     atomic.Bool // a write had an unknown outcome, and may still take effect

	mu       sync.Mutex
	record   *plan.Record // immutable
	revision int64        // of the record
	checker  placement.Plan
	shown    []plan.Basis // of the last previews
	moving   moving

	queueing env.Mutex // guards the next two; held while ids are allocated
	queue    *plan.Queue
	queuedBy uint64 // the number of the queue's plan

	run run // used only by Step
}

// Open reads the stored plans. A committed plan requires Run.
func Open(ctx context.Context, o Options) (*Planner, error) {
	p := &Planner{o: o, changing: env.NewMutex(o.Env), queueing: env.NewMutex(o.Env), previewing: env.NewSlots(o.Env, 1)}
	p.moving.moves = make(map[uint64]plan.Move)
	r, revision, err := p.read(ctx)
	if err != nil {
		return nil, err
	}
	p.adopt(r, revision)
	p.checker.KeepsLearners = r.Active() && r.Committed.State == admin.PlanRunning
	return p, nil
}

// Plans returns the staged changes and the last committed plan. The caller must not change them.
func (p *Planner) Plans() admin.Plans { return p.current().Plans }

// ForChecker returns what the checker must know of the committed plan.
func (p *Planner) ForChecker() placement.Plan {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.checker
}

func (p *Planner) current() *plan.Record {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.record
}

func (p *Planner) read(ctx context.Context) (*plan.Record, int64, error) {
	item, err := p.o.KV.Get(ctx, storage.PlanPath)
	if err != nil {
		return nil, 0, err
	}
	if item == nil {
		item = new(storage.Item)
	}
	r, err := plan.Decode(item.Value)
	if err != nil {
		return nil, 0, &storage.Corrupt{Key: item.Key, What: err.Error()}
	}
	return r, item.Revision, nil
}

func (p *Planner) adopt(r *plan.Record, revision int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.record != nil && revision <= p.revision {
		return
	}
	keeps := p.checker.KeepsLearners && r.Active() && r.Committed.State == admin.PlanRunning
	p.record, p.revision, p.checker = r, revision, r.ForChecker()
	p.checker.KeepsLearners = keeps
	if p.o.Changed != nil {
		p.o.Changed(r.Plans)
	}
}

// update stores what edit does to the record, and then records the event that edit returns, unless
// that is empty. edit may be called more than once. REQUIRES: p.changing.
func (p *Planner) update(ctx context.Context, edit func(*plan.Record) (event string, err error)) error {
	for {
		r, revision, err := p.read(ctx)
		if err != nil {
			return err
		}
		before, _ := json.Marshal(r) // it has just been decoded
		event, err := edit(r)
		if err != nil {
			return err
		}
		data, err := json.Marshal(r)
		switch {
		case err != nil:
			return err
		case len(data) > maxRecordBytes:
			return plan.Reject("the plans would exceed 1 MiB: stage fewer or shorter labels")
		case !bytes.Equal(data, before):
			// The condition keeps a write whose answer was lost from undoing a later one.
			revision, err = p.o.KV.Commit(ctx, storage.Txn{
				If: []storage.Cond{{Key: storage.PlanPath, Revision: revision}}, Then: []storage.Op{storage.Put(storage.PlanPath, data)},
			})
		}
		if errors.Is(err, storage.ErrConflict) {
			continue
		}
		if err != nil {
			p.unsure.Store(true)
			return err
		}
		if p.adopt(r, revision); event != "" && p.o.Event != nil {
			p.o.Event(ctx, "plan", event)
		}
		return nil
	}
}

// change is update for a caller that does not hold p.changing.
func (p *Planner) change(ctx context.Context, edit func(*plan.Record) (event string, err error)) error {
	p.changing.Lock()
	defer p.changing.Unlock()
	return p.update(ctx, edit)
}
