package datakind

import (
	"context"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Backend returns a backend that passes only writes of the cluster's kind to b. It checks just
// before a write is proposed, so a request that was rejected earlier decides nothing. task runs a
// function in the background.
func (g *Guard) Backend(b backend.Backend, task func(func())) backend.Backend {
	return &guarded{b, g, task}
}

type guarded struct {
	backend.Backend
	guard *Guard
	task  func(func())
}

// Write implements backend.Backend.
func (b *guarded) Write(ctx context.Context, ref region.Ref, w *backend.Write) error {
	err := b.guard.check(kindOf(w))
	if err == errUndecided {
		err = b.admitFirst(ctx, ref, w)
	}
	if err != nil {
		return err
	}
	return b.Backend.Write(ctx, ref, w)
}

// Submit implements backend.Backend. A first write waits for the scheduler in a task.
func (b *guarded) Submit(ref region.Ref, w *backend.Write, done func(error)) {
	submit := func(err error) {
		if err != nil {
			done(err)
			return
		}
		b.Backend.Submit(ref, w, done)
	}
	err := b.guard.check(kindOf(w))
	if err == errUndecided {
		b.task(func() { submit(b.admitFirst(b.guard.ctx, ref, w)) })
		return
	}
	submit(err)
}

// admitFirst admits a write that may decide the kind, unless the region would refuse it.
func (b *guarded) admitFirst(ctx context.Context, ref region.Ref, w *backend.Write) error {
	view, err := b.Snapshot(ctx, ref, backend.Read{})
	if err != nil {
		return err
	}
	view.Close()
	defer w.Trace.Enter(phase.Scheduler).Resume()
	return b.guard.admitWrite(kindOf(w))
}

// kindOf returns the kind of data that a write changes. One write has one kind.
func kindOf(w *backend.Write) kind.Kind {
	cf := engine.Raw
	switch ops := w.Batch.Ops(); {
	case len(ops) > 0:
		cf = ops[0].CF
	case len(w.Ranges) > 0:
		cf = w.Ranges[0].CF
	case len(w.Unchanged) > 0:
		cf = w.Unchanged[0].CF
	case w.Floor != 0, w.ResetTime != 0:
		return kind.Transactional
	}
	if cf == engine.Raw {
		return kind.Raw
	}
	return kind.Transactional
}

// RawReads returns a backend that gives no view for raw reads once the store has a transaction's rows.
// A new leader has only replicated those rows, so AdmitRequest may not know the kind yet. The read
// would find nothing, and a client that learns the kind from rejections would report a missing key.
func (g *Guard) RawReads(b backend.Backend) backend.Backend { return rawReads{b, g} }

type rawReads struct {
	backend.Backend
	guard *Guard
}

// Snapshot implements backend.Backend. The view comes first, because taking it waits until the replica
// has applied all acknowledged writes.
func (b rawReads) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	view, err := b.Backend.Snapshot(ctx, ref, o)
	if err != nil {
		return nil, err
	}

	k, err := b.guard.Learn()
	if err == nil && k == kind.Transactional {
		err = &request.WrongKind{Transactional: true}
	}
	if err != nil {
		view.Close()
		return nil, err
	}
	return view, nil
}
