package request

import (
	"context"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Guard is a resource, such as latches, that a write holds until its outcome is known.
type Guard interface{ Release() }

// Write replicates a change and releases guard, which may be nil, once the outcome is known. If
// ctx ends first, Write returns region.Undetermined, and the guard stays held until then. If ctx
// has ended before the call, Write returns its error and writes nothing.
func Write(ctx context.Context, b backend.Backend, e env.Env, ref region.Ref, change *backend.Write, guard Guard) error {
	if err := ctx.Err(); err != nil {
		if guard != nil {
			guard.Release()
		}
		return err
	}
	change.Trace = phase.From(ctx)
	defer change.Trace.Resume()
	if guard == nil {
		err := b.Write(ctx, ref, change)
		if err == context.Canceled || err == context.DeadlineExceeded {
			return undetermined(ref, err)
		}
		return err
	}
	known, outcome := env.NewEvent(e), error(nil)
	b.Submit(ref, change, func(err error) {
		outcome = err
		guard.Release()
		known.Wake()
	})
	if err := known.Wait(ctx); err != nil {
		return undetermined(ref, err)
	}
	return outcome
}

func undetermined(ref region.Ref, err error) error {
	return &region.Undetermined{Region: ref.Region, Why: err.Error()}
}
