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
		return w.raise(ctx, physical, physical+w.length)
	}
	if bound-physical < w.length/2 && w.ahead.CompareAndSwap(false, true) {
		w.o.Env.Go(func() {
			defer w.ahead.Store(false)
			ctx, cancel := env.WithTimeout(context.Background(), w.o.Env, w.o.Window)
			defer cancel()
			if err := w.raise(ctx, bound, physical+w.length); err != nil {
				w.o.Logger.Warn("timestamp window not moved ahead, trying again", "err", err)
			}
		})
	}
	return nil
}

// raise moves the bound to target, unless it is above enough already.
func (w *window) raise(ctx context.Context, enough, target int64) error {
	w.writing.Lock()
	defer w.writing.Unlock()
	if w.bound.Load() > enough {
		return nil // another caller did
	}
	if err := w.durable.Raise(ctx, uint64(target)); err != nil {
		if errors.Is(err, storage.ErrGuardLost) {
			return ErrNotLeader
		}
		return errors.Wrap(err, "tso: extend window")
	}
	w.bound.Store(target)
	return nil
}
