package coordinator

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/transfer"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

// learnerPatience is how long a cancellation waits for a learner that the leader was asked to add.
// The command cannot be taken back, and only a learner that exists can be removed.
const learnerPatience = 2 * time.Second

// removalPatience is how long a cancellation waits until the learners are removed.
const removalPatience = 3 * time.Second

// Cancellation is the result of CancelTransfer.
type Cancellation struct {
	Stores  []uint64        // that do not get the replica
	Removal operator.Record // of the learners; zero if there are none
	Then    string          // what the scheduler does next
}

// noTransfer means that a region is not being copied.
type noTransfer struct{ region uint64 }

func (e *noTransfer) Error() string {
	return fmt.Sprintf("region %d: no transfer of it has begun; flotilla transfers lists them", e.region)
}

// Code returns "not_found".
func (e *noTransfer) Code() string { return errcode.NotFound }

// CancelTransfer ends the operator that copies a region, and removes the learners that it has added.
// Their removal ends the snapshots. Without an operator it removes the learners that are behind.
func (c *Coordinator) CancelTransfer(ctx context.Context, region uint64) (Cancellation, error) {
	for until := c.o.Env.Now().Add(learnerPatience); c.awaitsLearner(region) && c.o.Env.Now().Before(until); {
		if err := c.o.Env.Sleep(ctx, pollEvery); err != nil {
			return Cancellation{}, err
		}
	}
	c.mu.Lock()
	done, command, err := c.cancelTransfer(c.o.Cluster.View(), region)
	ended := c.ctl.News()
	c.mu.Unlock()
	c.reportEnded(ended)
	if err != nil {
		return Cancellation{}, err
	}
	if command != nil {
		c.o.Send(command)
	}
	c.transfers.mu.Lock()
	for _, store := range done.Stores {
		c.transfers.board.Forget(transfer.Target{Region: region, Store: store})
	}
	c.transfers.mu.Unlock()
	c.o.Logger.Info("transfer canceled", "region", region, "stores", done.Stores)
	if done.Removal.Name != "" {
		done.Removal = c.awaitEnd(ctx, done.Removal)
	}
	return done, nil
}

// awaitEnd returns the state of an operator when it has ended, or after removalPatience.
func (c *Coordinator) awaitEnd(ctx context.Context, o operator.Record) operator.Record {
	same := func(r operator.Record) bool {
		return r.Region == o.Region && r.Name == o.Name && r.Began.Equal(o.Began)
	}
	for until := c.o.Env.Now().Add(removalPatience); ; {
		now, _ := c.Find(o.Region)
		if !same(now) { // a repair has begun since
			ended := c.Ended()
			if at := slices.IndexFunc(ended, same); at >= 0 {
				return ended[at]
			}
			return o
		}
		if now.Status != operator.Running || !c.o.Env.Now().Before(until) || c.o.Env.Sleep(ctx, pollEvery) != nil {
			return now
		}
	}
}

func (c *Coordinator) awaitsLearner(region uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.o.Cluster.View().Region(region)
	return r != nil && slices.ContainsFunc(c.ctl.MovesOf(region), func(m operator.Move) bool {
		return m.Ahead == 0 && r.PeerByID(m.To.Id) == nil
	})
}

// cancelTransfer replaces the operator in one step, so that no repair keeps the learner in between.
// REQUIRES: c.mu.
func (c *Coordinator) cancelTransfer(v *cluster.View, region uint64) (done Cancellation, command *pdpb.RegionHeartbeatResponse, err error) {
	r := v.Region(region)
	if r == nil {
		return done, nil, &RegionNotFound{region}
	}
	moves := c.ctl.MovesOf(region)
	if done.Stores, err = c.unfinished(r, moves); err != nil {
		return done, nil, err
	}
	goal := operator.GoalOf(r)
	learners := len(goal.Learners)
	goal.Learners = slices.DeleteFunc(goal.Learners, func(s uint64) bool { return slices.Contains(done.Stores, s) })
	var removal *operator.Operator
	if len(goal.Learners) < learners {
		if removal, err = operator.Build(v, "cancel-transfer", r, goal, nil); err != nil { // a removal needs no id
			return done, nil, err
		}
		removal.Origin = operator.User
	}
	_ = c.ctl.Cancel(region, canceledByHand, v.Now) // fails if there is no operator
	c.placed = append(c.placed, region)
	if done.Then = c.afterCancel(moves); removal == nil {
		done.Then = "its leader has not added the learner; if it still does, the replica checker takes care of that; " + done.Then
		return done, nil, nil
	}
	if command, err = c.ctl.Add(v, removal); err != nil {
		return done, nil, err
	}
	done.Removal, err = c.ctl.Find(region)
	return done, command, err
}

// unfinished returns the stores whose new replicas of a region may be given up. REQUIRES: c.mu.
func (c *Coordinator) unfinished(r *cluster.Region, moves []operator.Move) (stores []uint64, err error) {
	if len(moves) > 0 && moves[len(moves)-1].Ahead < 0 {
		return nil, &operator.Impossible{Why: fmt.Sprintf("region %d is copied already, and its next step is to %s", r.ID(), moves[0].Step)}
	}
	for _, m := range moves {
		stores = append(stores, m.To.StoreId)
	}
	if len(stores) > 0 {
		return stores, nil
	}
	if running, _ := c.ctl.Find(r.ID()); c.ctl.Held(r.ID()) {
		return nil, &operator.Busy{Region: r.ID(), Name: running.Name}
	}
	err = &noTransfer{r.ID()}
	for _, p := range r.PendingPeers {
		if r.PeerByID(p.Id).GetRole() == metapb.PeerRole_Learner {
			stores = append(stores, p.StoreId)
			continue
		}
		err = &operator.Impossible{Why: fmt.Sprintf("region %d: the replica on store %d is a voter that has fallen behind, so its leader "+
			"would send another snapshot at once; slow it with flotilla transfers limit %[2]d", r.ID(), p.StoreId)}
	}
	if len(stores) == 0 {
		return nil, err
	}
	return stores, nil
}

// afterCancel describes what the scheduler does about a region whose moves were canceled.
func (c *Coordinator) afterCancel(moves []operator.Move) string {
	if len(moves) == 0 {
		return "the scheduler adds another replica if the region has too few"
	}
	switch transfer.Cause(moves[0]) {
	case "plan":
		return afterPlanned(c.planner.Plans().Committed)
	case operator.Repair.String():
		return "the repair will begin again, because " + moves[0].Why + "; flotilla transfers limit can slow or pause it"
	case operator.Balance.String():
		return fmt.Sprintf("balancing leaves this region alone for %v, but may move another; flotilla balance pause stops that",
			c.Settings().Schedule.RegionRestTime)
	}
	return "the region stays where it is"
}

// afterPlanned describes what becomes of a canceled move of a plan. A move outlasts its plan's pause
// or cancellation.
func afterPlanned(p *admin.CommittedPlan) string {
	switch {
	case p == nil || p.State == admin.PlanCanceled || p.State == admin.PlanDone:
		return "the region stays where it is, because its plan has ended"
	case p.State == admin.PlanPaused:
		return "if the plan needs this move, it will try again after flotilla plan resume"
	}
	return "if the plan needs this move, it will try again; flotilla plan pause stops that"
}
