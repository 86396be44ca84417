package locks

import (
	"context"
	"errors"

	"github.com/flotillakv/flotilla/internal/txnend"
	"github.com/flotillakv/flotilla/kv/client"
)

// End calls ForceEnd of package kv/client, or PlanEnd with dryRun. It logs what it has done,
// without keys.
func (e *Ender) End(ctx context.Context, start uint64, dryRun bool, consent string) (done *txnend.Ending, err error) {
	err = e.WithClient(ctx, func(ctx context.Context, c *client.Client) (err error) {
		if dryRun {
			done, err = c.Internal().PlanEnd(ctx, client.Timestamp(start))
		} else {
			done, err = c.Internal().ForceEnd(ctx, client.Timestamp(start), consent)
		}
		return err
	})
	if err != nil || dryRun {
		return done, err
	}
	for _, p := range done.Parts {
		e.Logger.Warn("an administrator has ended a transaction", "start", start, "found", string(p.Found),
			"commit", p.Commit, "locks", p.Locks, "lost_writes", len(p.Lost))
	}
	e.forget(done.Start)
	return done, nil
}

// IsRefusal reports whether an error of End would recur if the call were repeated.
func IsRefusal(err error) bool { return errors.As(err, new(*client.Refused)) }
