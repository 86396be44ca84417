package coordinator

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/recovery"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// Recovery is the progress of a recovery from lost majorities.
type Recovery struct {
	recovery.Status

	// Short counts the recovered regions that are not yet fully replicated on the
	// remaining stores.
	Short int
}

// BeginRecovery starts to plan a recovery without the lost stores. With auto the plan runs
// as soon as it is ready; otherwise it waits for ExecuteRecovery.
func (c *Coordinator) BeginRecovery(lost []uint64, auto bool) error {
	v := c.o.Cluster.View()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.recovery.Begin(v, lost, auto)
}

// ExecuteRecovery carries out the plan with that id.
func (c *Coordinator) ExecuteRecovery(plan string) error {
	v := c.o.Cluster.View()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.recovery.Carry(v, plan)
}

// Recovery returns the progress of the latest recovery.
func (c *Coordinator) Recovery() Recovery {
	v := c.o.Cluster.View()
	c.mu.Lock()
	r := Recovery{Status: c.recovery.Status(v.Now)}
	c.mu.Unlock()
	if r.Stage != recovery.Finished {
		return r
	}
	for _, planned := range r.Plan.Regions {
		if known := v.Region(planned.Meta.Id); known != nil && !fullyReplicated(v, known) {
			r.Short++
		}
	}
	for _, created := range r.Created {
		if known := v.Region(created.Id); known == nil || !fullyReplicated(v, known) {
			r.Short++
		}
	}
	return r
}

// fullyReplicated reports whether a region has a leader, as many voters as the running
// stores allow, and no other peers.
func fullyReplicated(v *cluster.View, r *cluster.Region) bool {
	stores, voters := 0, 0
	for _, s := range v.Stores {
		if s.Health(v.Now) == cluster.Up && !s.Leaving() && !s.Staged() {
			stores++
		}
	}
	for _, p := range r.Meta.Peers {
		if p.Role != metapb.PeerRole_Voter || v.Health(p.StoreId) != cluster.Up {
			return false
		}
		voters++
	}
	return r.Leader != nil && voters >= min(v.Replicas, stores)
}

// HandleStoreReport handles a store's heartbeat and returns the store's recovery commands, or nil.
func (c *Coordinator) HandleStoreReport(ctx context.Context, store uint64, report *pdpb.StoreReport) *pdpb.RecoveryPlan {
	learned := c.o.Cluster.LearnStores(report)

	c.mu.Lock()
	if learned { // the plan would count their replicas as alive
		c.recovery.Fail("the replicas name stores that have not registered, which flotilla store list now shows: " +
			"start them, or name them as lost")
	}
	plan := c.recovery.Hear(c.o.Env.Now(), store, report, c.known)
	lost, ids, due := c.recovery.Due()
	c.mu.Unlock()
	if due {
		c.prepareRecovery(ctx, lost, ids)
	}
	return plan
}

func (c *Coordinator) known() (all []*metapb.Region) {
	for _, r := range c.o.Cluster.Scan(nil, nil, 0) {
		all = append(all, r.Meta)
	}
	return all
}

// plannedRegions returns the regions that the recovery continues or replaces.
func (c *Coordinator) plannedRegions() []*metapb.Region {
	plan := c.Recovery().Plan
	if plan == nil { // the recovery has failed meanwhile, and another has begun
		return nil
	}
	return plan.Affected()
}

// prepareRecovery removes the lost stores permanently. The scheduler rejects them from
// then on, so that their data cannot contradict the recovered regions.
//
// The recovery may lose versions that watches have delivered. So the scheduler forgets the time from
// which watches may continue. The stores ask for a new one, and their watches send resets. That time
// must be later than the floor, or the watches would fail instead.
func (c *Coordinator) prepareRecovery(ctx context.Context, lost []uint64, count int) {
	var err error
	if c.o.BeforeRecovery != nil {
		err = c.o.BeforeRecovery(ctx, c.plannedRegions())
	}
	if err == nil {
		err = c.o.Cluster.Destroy(ctx, lost)
	}

	var floor uint64
	if err == nil && c.o.RecoveryFloor != nil {
		floor, err = c.o.RecoveryFloor(ctx)
	}
	if err == nil {
		_, err = c.o.KV.Commit(ctx, storage.Txn{Then: []storage.Op{storage.Delete(storage.FeedsSincePath)}})
	}

	ids := make([]uint64, 0, count)
	for err == nil && len(ids) < count {
		var id uint64
		id, err = c.o.NewID(ctx)
		ids = append(ids, id)
	}
	v := c.o.Cluster.View()
	c.mu.Lock()
	defer c.mu.Unlock()
	if err != nil {
		c.recovery.Fail("the lost stores could not be removed: " + err.Error())
		return
	}
	c.o.Logger.Warn("stores declared lost, regions continue without them", "stores", lost)
	c.o.Cluster.Forget(c.recovery.Status(v.Now).Plan.Outdated(c.known()))
	c.recovery.SetFloor(floor)
	c.recovery.Prepared(v, ids)
}
