package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

const (
	// obstaclePatience lets a successor start, and the scheduler notice that a store is lost.
	obstaclePatience = time.Minute

	// serverPatience is the time for a server to start or to learn of its removal. It covers two
	// heartbeats of a store.
	serverPatience = 20 * time.Second

	removalAttemptTimeout = time.Minute
	drainReportEvery      = 10 * time.Second

	repeatRemoval = "repeat the command to continue"
)

// errAdvancing asks for another attempt at a phase that has met no obstacle.
var errAdvancing = errors.New("the removal has not finished")

// removalObstacle is a reason to wait for a limited time.
type removalObstacle struct{ reason, advice string }

func (o *removalObstacle) Error() string { return o.reason }

// removalPhase makes one attempt. It must be safe to repeat.
type removalPhase func(context.Context, *admin.Client) error

// complete finishes one phase after the other. They share a client, because that knows the other
// schedulers after the one at its endpoint is removed.
func (r *hostRemoval) complete(phases ...removalPhase) error {
	return r.WithScheduler(func(ctx context.Context, s *scheduler.Client) error {
		for _, phase := range phases {
			if err := r.repeat(ctx, s, phase); err != nil {
				return err
			}
		}
		return nil
	})
}

func (r *hostRemoval) repeat(ctx context.Context, s *scheduler.Client, phase removalPhase) error {
	var obstacle *removalObstacle
	for advanced := time.Now(); time.Since(advanced) < obstaclePatience || obstacle == nil; {
		attempt, cancel := context.WithTimeout(ctx, removalAttemptTimeout)
		err := r.AtLeader(attempt, s, func(api *admin.Client) error { return phase(attempt, api) })
		cancel()

		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
		case errors.Is(err, errAdvancing):
			obstacle, advanced = nil, time.Now()
		case errors.As(err, &obstacle):
			r.say("waiting: " + obstacle.reason)
		case isPassing(err) && time.Since(advanced) < obstaclePatience:
			r.say("waiting for a leading scheduler")
		default:
			return err
		}

		if env.Real().Sleep(ctx, drainEvery) != nil {
			break
		}
	}

	if errors.Is(ctx.Err(), context.Canceled) {
		r.con.Notef("host %s is not removed yet: %s", r.name, repeatRemoval)
		return ctx.Err()
	}
	if obstacle != nil && r.advanced {
		text := "host " + r.name + " is removed only in part: " + obstacle.reason
		return command.Advise(command.NotMet(text), obstacle.advice+"; then "+repeatRemoval)
	}
	if obstacle != nil {
		return command.Advise(command.NotMet("host "+r.name+" cannot be removed: "+obstacle.reason), obstacle.advice)
	}
	return command.Advise(command.OutOfTime("the removal of host "+r.name+" has not finished in time"), repeatRemoval)
}

func (r *hostRemoval) say(line string) {
	if line != r.said {
		r.said, r.saidAt = line, time.Now()
		r.con.Notef("%s", line)
	}
}

// advance takes the next step in the removal of the stores and schedulers.
func (r *hostRemoval) advance(ctx context.Context, api *admin.Client) error {
	if err := r.read(ctx, api); err != nil {
		return err
	}

	switch step := r.state.Next(); step.Action {
	case hosts.Blocked:
		return &removalObstacle{step.Reason, step.Advice}
	case hosts.RemoveStore:
		_, _, err := api.RemoveStore(ctx, step.ID)
		if err != nil && strings.Contains(err.Error(), phrase.UntilSilent) { // its advice is for store remove
			reason := fmt.Sprintf("store %d has not been silent for long enough to count as lost", step.ID)
			return &removalObstacle{reason, "switch the host off, or add a host first"}
		}
		return r.afterStep(err, fmt.Sprintf("store %d is leaving", step.ID))
	case hosts.RemoveScheduler:
		_, err := api.RemoveMemberByID(ctx, step.ID)
		return r.afterStep(err, "the scheduler of "+r.name+" is removed")
	case hosts.Drain:
		return r.reportDrain(ctx, api, step.ID)
	case hosts.AwaitStore:
		return r.leaveStoresToScheduler(ctx, api)
	}
	return nil
}

// afterStep treats a rejection as an obstacle, because the cluster may have changed since it was read.
func (r *hostRemoval) afterStep(err error, done string) error {
	if rejected, ok := errors.AsType[*admin.Error](err); ok && rejected.StatusCode != http.StatusForbidden {
		return &removalObstacle{rejected.Message, "flotilla status, and then this command again"}
	}
	if err != nil {
		return err
	}
	r.say(done)
	r.advanced = true
	return errAdvancing
}

func (r *hostRemoval) reportDrain(ctx context.Context, api *admin.Client, id uint64) error {
	if time.Since(r.saidAt) >= drainReportEvery {
		if s, _, err := api.Store(ctx, id); err == nil { // the next attempt reports a lasting error
			r.say(removalProgress(s))
		}
	}
	return errAdvancing
}

// leaveStoresToScheduler ends the wait for lost stores whose replicas have nowhere to go. The
// scheduler completes their removal when a store is added.
func (r *hostRemoval) leaveStoresToScheduler(ctx context.Context, api *admin.Client) error {
	if time.Since(r.began) < serverPatience {
		r.say("waiting briefly for a new store")
		return errAdvancing
	}

	var leaving []uint64
	for _, s := range r.state.Host.PresentStores() {
		if _, _, err := api.LabelStore(ctx, s.ID, map[string]string{hosts.RemovedLabel: "true"}, false); err != nil {
			return err
		}
		leaving = append(leaving, s.ID)
	}
	r.result.LeavingStores = leaving
	return nil
}

// awaitStores precedes the revocation, after which a store could not learn that it is removed.
func (r *hostRemoval) awaitStores(ctx context.Context, _ *admin.Client) error {
	var addresses []string
	for _, s := range r.state.Host.Stores {
		if s.State == hosts.Removed && s.StatusAddress != "" {
			addresses = append(addresses, s.StatusAddress)
		}
	}
	return r.awaitExit(ctx, addresses, serverPatience)
}

// awaitGateways follows the revocation, which ends the gateways.
func (r *hostRemoval) awaitGateways(ctx context.Context, _ *admin.Client) error {
	var addresses []string
	for _, g := range r.state.Host.Gateways {
		addresses = append(addresses, g.Address)
	}
	if r.folder == nil {
		return r.awaitExit(ctx, addresses, 0)
	}
	return r.awaitExit(ctx, addresses, serverPatience)
}

// awaitExit records the servers that still respond after some time.
func (r *hostRemoval) awaitExit(ctx context.Context, addresses []string, patience time.Duration) error {
	for deadline := time.Now().Add(patience); ; {
		addresses = slices.DeleteFunc(addresses, func(address string) bool {
			responds, _ := r.probeServer(ctx, address)
			return !responds
		})
		if len(addresses) == 0 || !time.Now().Before(deadline) {
			r.result.StillRunning = append(r.result.StillRunning, addresses...)
			return ctx.Err()
		}

		r.say("waiting for the servers of " + r.name + " to exit")
		if err := env.Real().Sleep(ctx, stopCheckPause); err != nil {
			return err
		}
	}
}

func (r *hostRemoval) revoke(ctx context.Context, api *admin.Client) error {
	if r.folder == nil || len(r.folder.Serials) == 0 {
		return nil
	}

	// The scheduler protects the certificate of a store that is still leaving. But such a store is
	// down, and every region has a majority without it.
	req := accessadmin.Request{Serials: r.folder.Serials, Force: len(r.result.LeavingStores) > 0}
	access, _, err := accessadmin.New(api).Revoke(ctx, req)
	if err != nil {
		return fmt.Errorf("revoke the certificates of host %s: %w", r.name, err)
	}

	r.result.Revoked = req.Serials
	r.result.Unconfirmed = slices.DeleteFunc(access.Unconfirmed, func(server string) bool {
		return slices.ContainsFunc(r.result.LeavingStores, func(id uint64) bool { return server == fmt.Sprint("store ", id) })
	})
	return nil
}

// awaitConfirmation gives the servers of a successor, which may just be starting, more time to confirm
// the revocation.
func (r *hostRemoval) awaitConfirmation(ctx context.Context, api *admin.Client) error {
	for deadline := time.Now().Add(serverPatience); len(r.result.Unconfirmed) > 0 && time.Now().Before(deadline); {
		r.say("waiting for all servers to confirm the revocation")
		if err := env.Real().Sleep(ctx, stopCheckPause); err != nil {
			return err
		}

		access, _, err := accessadmin.New(api).Show(ctx)
		if err != nil {
			return err
		}
		r.result.Unconfirmed = slices.DeleteFunc(r.result.Unconfirmed, func(server string) bool {
			return !slices.Contains(access.Unconfirmed, server)
		})
	}
	return nil
}

// tidy drops the records of the host. Those of its stores go last, because a repeated command finds
// the host by them.
func (r *hostRemoval) tidy(ctx context.Context, api *admin.Client) error {
	for _, g := range r.state.Host.Gateways {
		if g.ReportedAs == "" {
			continue
		}
		_, err := api.Do(ctx, http.MethodDelete, "/pd/api/v1/flotilla/gateways/"+url.PathEscape(g.ReportedAs), nil, nil)
		if err != nil {
			return err
		}
	}
	if len(r.state.Host.Stores) == 0 {
		return nil
	}

	// The scheduler ends the evictions and grants of a removed store only while it has its record.
	balancers, _, err := api.Schedulers(ctx)
	if err != nil {
		return err
	}
	for _, b := range balancers {
		for _, s := range r.state.Host.Stores {
			if slices.Contains(b.Stores, s.ID) {
				_, err := api.RemoveScheduler(ctx, b.Name, s.ID)
				return r.afterStep(err, fmt.Sprintf("store %d is taken out of %s", s.ID, b.Name))
			}
		}
	}

	_, _, err = api.RemoveTombstones(ctx)
	return err
}
