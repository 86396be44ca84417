package serve

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/kv/node"
)

// role is a running store, scheduler, gateway or embedded cluster.
type role interface {
	Done() <-chan error
	Close(context.Context) error
}

// service says how to run a role, alone in its process or beside others.
type service struct {
	drain time.Duration // how long a shutdown waits for requests in progress

	// start starts the role. Only a scheduler is ever given a recovery.
	start func(context.Context, *survivor.Request) (role, error)
}

// runAlone runs the only role of this process until a signal or a failure.
func (s service) runAlone(log *processLog) error {
	ctx, stop := command.UntilSignal(context.Background(), log.reopen)
	defer stop()
	_, err := s.run(ctx, notify)
	return log.logExit(err)
}

// run starts the role and serves until ctx ends. It starts a scheduler again when a recovery asks for
// that. A role that has failed while it served is returned, and is still open.
func (s service) run(ctx context.Context, report func(state string)) (failed role, err error) {
	var recovery *survivor.Request
	for {
		report(stateStarting)
		r, err := s.start(ctx, recovery)
		if err != nil {
			return nil, command.Interrupted(ctx, &startFailure{err})
		}

		err = await(ctx, r, report)
		if err == nil {
			return nil, closeWithin(r, s.drain)
		}
		restart, asked := errors.AsType[*survivor.Restart](err)
		if !asked {
			return r, err
		}

		_ = closeWithin(r, s.drain) // it releases the ports and the directory even if calls were cut off
		recovery = &restart.Request
	}
}

// await returns nil when ctx ends or a store is removed, and the caller must then close the role.
// After a failure the process should end at once, because a failed disk may block an orderly shutdown.
func await(ctx context.Context, r role, report func(state string)) error {
	var removed <-chan struct{}
	if store, ok := r.(*node.Node); ok {
		removed = store.Drained()
	}

	report(stateReady)
	select {
	case err := <-r.Done():
		return err
	case <-removed:
	case <-ctx.Done():
	}
	report(stateStopping)
	return nil
}

func closeWithin(r role, drain time.Duration) error {
	limited, cancel := context.WithTimeout(context.Background(), drain)
	defer cancel()
	return r.Close(limited)
}
