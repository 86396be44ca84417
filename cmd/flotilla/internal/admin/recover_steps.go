package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// settleTimeout limits a wait for what takes the servers only a few heartbeats.
const settleTimeout = 2 * time.Minute

// stepRetries repeats a step of a recovery until it succeeds or its context ends.
var stepRetries = backoff.Retry{If: backoff.Always, Pause: 500 * time.Millisecond}

// await says what the command waits for, and calls try until it succeeds.
func (r *hostRecovery) await(ctx context.Context, what string, try func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()

	r.sayf("waiting for %s", what)
	if err := stepRetries.Do(ctx, func() error { return try(ctx) }); err != nil {
		return command.Advise(command.OutOfTime(fmt.Sprintf("stopped waiting for %s: %v", what, err)),
			"read the logs of this host's servers, and run the command again")
	}
	return nil
}

// continueAlone makes this host's scheduler the only one, and waits until it leads.
func (r *hostRecovery) continueAlone(ctx context.Context) error {
	h := r.host
	if len(h.state.Others) > 0 {
		// The restart may cut off the response, so only a rejection is an error.
		_, err := h.peerPort.Do(ctx, http.MethodPost, survivor.Route, h.request(), nil)
		if errors.As(err, new(*admin.Error)) {
			return command.NotMet("nothing was changed, because " + err.Error())
		}
	}

	return r.await(ctx, "the scheduler to lead alone", func(ctx context.Context) error {
		_, _, err := h.api.Recovery(ctx)
		return err
	})
}

// recoverRegions executes plans until no region is left. A region that is merging can need a second
// plan, after the target of the merge has recovered.
func (r *hostRecovery) recoverRegions(ctx context.Context) error {
	for first := true; ; first = false {
		var planned *admin.Recovery
		what := fmt.Sprintf("a plan, which needs the lost stores to be silent for %v", cluster.DisconnectedAfter)
		err := r.await(ctx, what, func(ctx context.Context) (err error) {
			planned, err = r.plan(ctx)
			return err
		})
		if err != nil {
			return err
		}

		// Even an empty plan must run once, because it removes the lost stores.
		plan := planned.Plan
		if first || len(plan.Regions)+len(plan.Gone) > 0 {
			if err := r.execute(ctx, planned); err != nil {
				return err
			}
		}

		switch {
		case len(plan.Stuck) == 0:
			return nil
		case len(plan.Regions) == 0:
			return command.Advise(command.NotMet(fmt.Sprintf("%s cannot be recovered, such as region %d: %s",
				command.Count(len(plan.Stuck), "region"), plan.Stuck[0].ID, plan.Stuck[0].Why)),
				"see docs/repair/lost-store.md#the-plan-skips-a-region")
		}
	}
}

// plan asks for a plan without the lost stores. A scheduler without data learns of these only from a
// first attempt, and never of their addresses.
func (r *hostRecovery) plan(ctx context.Context) (*admin.Recovery, error) {
	list, _, err := r.host.api.Stores(ctx)
	if err != nil {
		return nil, err
	}

	req := admin.RecoveryRequest{PlanOnly: true}
	r.removing = nil
	for _, s := range list.Stores {
		confirmed := slices.ContainsFunc(r.host.lostStores, func(lost survivor.Store) bool { return lost.ID == s.Store.ID })
		switch {
		case s.Store.State == int32(metapb.StoreState_Tombstone):
			req.Stores = append(req.Stores, s.Store.ID)
		case confirmed || s.Store.Address == "":
			req.Stores, r.removing = append(req.Stores, s.Store.ID), append(r.removing, s)
		}
	}
	req.OldCopies = len(req.Stores) == 0

	quiet := &command.Console{Err: io.Discard}
	planned, _, err := runRecovery(ctx, quiet, r.host.api, req, func(r *admin.Recovery) bool { return r.Stage == "planned" })
	return planned, err
}

// execute runs a plan, unless it loses more than the user has accepted.
func (r *hostRecovery) execute(ctx context.Context, planned *admin.Recovery) error {
	h, plan := r.host, planned.Plan
	if loss := r.unacceptedLoss(plan); loss != "" {
		return r.handOver(planned, loss)
	}
	if err := h.checkHostsSilent(ctx); err != nil {
		return command.Advise(err, "keep its store running, which loses no data; its scheduler needs an empty directory now")
	}

	finished := func(r *admin.Recovery) bool { return r.Stage == "finished" }
	if _, _, err := runRecovery(ctx, r.con, h.api, admin.RecoveryRequest{Plan: plan.ID}, finished); err != nil {
		return command.Advise(err, "run the command again")
	}
	r.result.LostStores = planned.LostStores
	r.result.Regions += len(plan.Regions)
	return nil
}

// unacceptedLoss says how a plan goes beyond the question that the user has answered, or returns "".
func (r *hostRecovery) unacceptedLoss(plan admin.Plan) string {
	fromOldCopy := func(p admin.PlannedRegion) bool { return slices.Contains(p.Old, p.Leader.StoreID) }
	quarantined := func(s admin.StuckRegion) bool {
		return slices.ContainsFunc(r.host.store.Regions, func(own raftstore.RegionStatus) bool { return own.ID == s.ID && own.Quarantined != "" })
	}
	unknown := slices.ContainsFunc(r.removing, func(s *admin.Store) bool { return s.Store.Address == "" })

	switch {
	case len(plan.Gone) > 0 || slices.ContainsFunc(plan.Regions, fromOldCopy):
		return "loses more than the last writes"
	case slices.ContainsFunc(plan.Regions, isQuarantined):
		return "continues a region from a quarantined replica"
	case len(r.removing) > 0 && slices.ContainsFunc(plan.Stuck, quarantined):
		return "removes the only intact replicas of a region"
	case unknown && len(r.removing) > max(len(r.host.lostHosts()), 2): // a second run no longer knows the hosts
		return fmt.Sprintf("removes %d stores, which is more than the lost hosts had: start all others first", len(r.removing))
	}
	return ""
}

// handOver shows a plan, and returns an error with the command that executes it.
func (r *hostRecovery) handOver(planned *admin.Recovery, loss string) error {
	return r.host.cluster.WithScheduler(func(ctx context.Context, s *scheduler.Client) error {
		kind, _, err := command.KindOf(ctx, s)
		if err != nil {
			return err
		}

		printRecovery(r.con.Err, command.RegionKeysOf(kind), planned)
		return command.Advise(command.NotMet("the regions were not changed, because the plan "+loss),
			fmt.Sprintf("to accept that, run flotilla recover quorum --plan %s %s and then this command again",
				planned.Plan.ID, r.host.cluster.Arguments()))
	})
}

func (r *hostRecovery) awaitService(ctx context.Context) error {
	err := r.await(ctx, "all regions to serve", r.checkService)
	if err == nil && r.result.Unconfirmed != "" {
		r.con.Notef("the settings are not confirmed: %s", r.result.Unconfirmed)
	}
	return err
}

// checkService returns nil if all keys are served, and the scheduler has the stores' newest copies.
func (r *hostRecovery) checkService(ctx context.Context) error {
	var report health.Report
	if _, err := r.host.api.Health(ctx, &report); err != nil {
		return err
	}

	c := report.Counts
	adopting := strings.HasPrefix(report.Unconfirmed, phrase.AdoptsSettings) // other reasons need an administrator
	if c.Regions == 0 || c.WithoutMajority+c.WithoutLeader+c.Gaps > 0 || adopting {
		return errors.New("the cluster is " + report.Summary)
	}
	r.result.Unconfirmed = report.Unconfirmed

	_, _, err := keyspaceadmin.New(r.host.api).List(ctx)
	return err
}
