package tso

import (
	"context"
	"sync/atomic"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// window is the durable upper bound of the timestamps that may be returned.
type window struct {
	o      Options
	length int64        // milliseconds
	bound  atomic.Int64 // durable; only grows
	due    atomic.Int64 // the physical time from which the bound is raised early
	ahead  atomic.Bool  // an early write is in progress

	writing env.Mutex // one write at a time
	durable *storage.Bound
}

func openWindow(ctx context.Context, o Options) (*window, error) {
	durable, err := storage.OpenBound(ctx, o.KV, storage.TimestampPath)
	if err != nil {
		return nil, err
	}
	if durable.Value() > maxPhysical {
		return nil, ErrClockTooFar
	}
	w := &window{o: o, length: o.Window.Milliseconds(), writing: env.NewMutex(o.Env), durable: durable}
	w.bound.Store(int64(durable.Value()))
	return w, nil
}

// cover returns once the bound is above physical. Under steady load it raises the bound in
// advance, so callers do not wait.
func (w *window) cover(ctx context.Context, physical int64) error {
	bound := w.bound.Load()
	if physical >= bound {
		return w.raise(ctx, physical, physical)
	}
	if physical > w.due.Load() && w.ahead.CompareAndSwap(false, true) {
		w.o.Env.Go(func() {
			defer w.ahead.Store(false)
			ctx, cancel := env.WithTimeout(context.Background(), w.o.Env, w.o.Window)
			defer cancel()
			if err := w.raise(ctx, bound, physical); err != nil {
				w.o.Logger.Warn("timestamp window not moved ahead, trying again", "err", err)
			}
		})
	}
	return nil
}

// raise moves the bound beyond physical, unless it is above enough already. The window counts from
// the clock: each term begins at the bound, so quick changes of leader would add whole windows up.
func (w *window) raise(ctx context.Context, enough, physical int64) error {
	w.writing.Lock()
	defer w.writing.Unlock()
	if w.bound.Load() > enough {
		return nil // another caller did
	}
	target := max(w.o.Env.Now().UnixMilli()+w.length, max(physical, w.bound.Load())+w.length/10)
	if err := w.durable.Raise(ctx, uint64(target)); err != nil {
		if errors.Is(err, storage.ErrGuardLost) {
			return ErrNotLeader
		}
		return errors.Wrap(err, "tso: extend window")
	}
	w.due.Store((physical + target) / 2)
	w.bound.Store(target)
	return nil
}
