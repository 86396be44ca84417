package serve

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/kv/node"
)

// restartPause is RestartSec of the systemd units.
const restartPause = 5 * time.Second

// hostProcess runs the roles of flotilla server. They start independently, because a store may wait
// for schedulers on other hosts, which in turn need the vote of this host's scheduler.
//
// What the end of a role means for the others depends on its cause:
//
//   - After a temporary error at its start, the role is started again. So is a gateway that fails
//     while it serves, because a gateway has no data.
//   - A role that the cluster has removed or rejects stays down. The other roles still count towards
//     their majorities, so they go on. The process ends with its last role.
//   - After any other error at the start, the other roles stop in order, and the process ends.
//   - Any other failure of a running store or scheduler may be the disk's, and ends the process at once.
type hostProcess struct {
	log    *slog.Logger
	notify func(state string)
	pause  time.Duration // between two starts of a role
	roles  []*hostRole   // in the order in which they stop

	// store is the store while it serves, and otherwise nil. It may start long after the gateway, and
	// end before it.
	store atomic.Pointer[node.Node]

	mu       sync.Mutex // for stopping, and for the states of the roles
	stopping bool
}

type hostRole struct {
	service
	name  string
	stop  context.CancelCauseFunc
	ended chan struct{}
	err   error // why the role has ended; valid after ended is closed

	settled bool   // the role has served, or is down for good
	trouble string // why the role does not run; empty while it does
}

func (p *hostProcess) add(name string, s service) {
	start := s.start
	s.start = func(ctx context.Context, recovery *survivor.Request) (role, error) {
		r, err := start(ctx, recovery)
		if store, ok := r.(*node.Node); ok && err == nil {
			p.store.Store(store)
		}
		return r, err
	}
	p.roles = append(p.roles, &hostRole{service: s, name: name, ended: make(chan struct{})})
}

// sequencers returns nil unless the store serves.
func (p *hostProcess) sequencers() *etcdstore.Sequencers {
	if store := p.store.Load(); store != nil {
		return store.Sequencers()
	}
	return nil
}

// run serves until ctx ends, or until the end of a role ends the process.
func (p *hostProcess) run(ctx context.Context) error {
	ended := make(chan *hostRole, len(p.roles))
	failed := make(chan error, len(p.roles))
	for _, r := range p.roles {
		var own context.Context
		own, r.stop = context.WithCancelCause(context.Background())
		go func() {
			var open bool
			if open, r.err = p.keepRunning(own, r); open {
				failed <- withOtherRoles(r.name, r.err)
				return
			}
			close(r.ended)
			ended <- r
		}()
	}

	var last error
	for range p.roles {
		select {
		case err := <-failed:
			return err
		case <-ctx.Done():
			return p.stopInOrder(context.Cause(ctx), failed)
		case r := <-ended:
			if r.err != nil && !isRejection(r.err) {
				_ = p.stopInOrder(nil, failed) // the first error is returned
				return withOtherRoles(r.name, r.err)
			}
			last = cmp.Or(r.err, last)
		}
	}
	return last
}

// stopInOrder stops one role after the other. The gateway's last requests need the store, and the
// store needs a scheduler to the end. It returns the first error of a role that it has stopped.
func (p *hostProcess) stopInOrder(cause error, failed <-chan error) (first error) {
	p.mu.Lock()
	p.stopping = true
	p.notify(stateStopping)
	p.mu.Unlock()

	var interrupted error
	for _, r := range p.roles {
		r.stop(cause)
		select {
		case err := <-failed:
			return err
		case <-r.ended:
		}

		if errors.As(r.err, new(*command.Signaled)) {
			interrupted = r.err
		} else if r.err != nil && !isRejection(r.err) {
			first = cmp.Or(first, fmt.Errorf("%s: %w", r.name, r.err))
		}
	}
	return cmp.Or(first, interrupted)
}

// keepRunning runs a role until ctx ends, or until it cannot go on. open reports that the role has
// failed and was not closed, so that the process must end at once.
func (p *hostProcess) keepRunning(ctx context.Context, r *hostRole) (open bool, err error) {
	log := p.log.With("component", r.name)
	for {
		failed, err := r.run(ctx, func(state string) {
			if state == stateReady {
				p.report(r, true, "")
			}
		})
		if r.name == clusterconfig.Store {
			p.store.Store(nil)
		}

		again := isTemporary(err)
		if failed != nil {
			if again = !isRejection(err); again && r.name != clusterconfig.Gateway {
				return true, err
			}
			if closeErr := kill(failed, r.drain); closeErr != nil {
				return true, err
			}
		}

		switch {
		case ctx.Err() != nil:
			return false, err
		case err == nil:
			p.report(r, true, "was removed")
			return false, nil
		case isRejection(err):
			log.Error("this role stays down until the process is restarted; any other roles go on", "err", err, "try", command.Advice(err))
			p.report(r, true, "is down: "+err.Error())
			return false, err
		case !again:
			return false, err
		}

		log.Warn("this role cannot run yet, trying again", "err", err, "try", command.Advice(err), "pause", p.pause)
		p.report(r, false, "cannot run yet: "+err.Error())
		if env.Real().Sleep(ctx, p.pause) != nil {
			return false, context.Cause(ctx)
		}
	}
}

// kill closes a role that must not serve any more.
func kill(r role, limit time.Duration) error {
	store, ok := r.(*node.Node)
	if !ok {
		_ = closeWithin(r, 0) // it fails only to report the calls that were cut off
		return nil
	}

	limited, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return store.Kill(limited)
}

// report notes the state of a role, and tells systemd that of the process. The process is ready when
// no role is still starting, and at least one runs.
func (p *hostProcess) report(changed *hostRole, settled bool, trouble string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	changed.settled, changed.trouble = changed.settled || settled, trouble

	state, troubles := stateReady, []string{}
	for _, r := range p.roles {
		if !r.settled {
			state = stateStarting
		}
		if r.trouble != "" {
			troubles = append(troubles, "; the "+r.name+" "+strings.ReplaceAll(r.trouble, "\n", " "))
		}
	}
	if len(troubles) == len(p.roles) {
		state = stateStarting
	}
	if !p.stopping {
		p.notify(state + strings.Join(troubles, ""))
	}
}

// isRejection reports whether the cluster does not accept a role: the role was removed, has lost its
// data directory, or has a revoked certificate.
func isRejection(err error) bool {
	if taken, ok := errors.AsType[*node.AddressTaken](err); ok {
		return taken.Ours == 0
	}
	return errcode.Has(err, errcode.NotAMember) || caller.IsOwnRevocation(err)
}

// withOtherRoles names the role in an error that ends the process, and says how to run the others.
func withOtherRoles(name string, err error) error {
	try := fmt.Sprintf("to run the other roles meanwhile, leave %s out of the key roles or of --roles", name)
	if own := command.Advice(err); own != "" && !errcode.Has(err, errcode.PortInUse) { // --port-offset is for flotilla dev
		try = own + "; " + try
	}
	return command.Advise(fmt.Errorf("%s: %w", name, err), try)
}
