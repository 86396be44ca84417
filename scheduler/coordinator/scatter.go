package coordinator

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/schedulers"
)

// groupFor is how long calls for single regions continue a group: clients scatter the parts of a split
// one by one.
const groupFor = time.Minute

// Scatter waits for regions that are not ready, until none has become ready for scatterPatience.
const (
	scatterPatience = 3 * time.Second
	scatterPoll     = 20 * time.Millisecond
)

const scatterName = "scatter-region"

// maxScattering is how many operators of users may run before the rest of a group waits. A region
// cannot hibernate during a move, so thousands of moves at once would leave the stores little time
// for any of them.
const maxScattering = 64

// queuedPatience is how long a region of the queue is tried again after a failure.
const queuedPatience = time.Minute

// scattered is a region that a scatter has placed, with the store of its leader.
type scattered struct{ region, leader uint64 }

// Scatter spreads a group of regions over the stores, where they rest for schedule.region-rest-time.
// Most regions of a large group begin to move later. It returns the regions that failed and the first
// error.
func (c *Coordinator) Scatter(ctx context.Context, regions []uint64) (failed []uint64, first error) {
	c.awaitReady(ctx, regions)
	c.scattering.Lock()
	defer c.scattering.Unlock()
	if len(regions) > 1 || c.o.Env.Now().After(c.groupUntil) {
		c.group = new(schedulers.Scatter)
	}
	c.groupUntil = c.o.Env.Now().Add(groupFor)
	f := c.forecast(operator.User)
	for _, id := range regions {
		var err error
		if len(regions) == 1 || c.mayScatter() {
			err = c.scatter(ctx, f, c.group, id)
		} else {
			err = c.enqueue(f.View, id)
		}
		if err != nil {
			failed, first = append(failed, id), cmp.Or(first, err)
		}
	}
	return failed, first
}

func (c *Coordinator) mayScatter() bool { return c.count("") < maxScattering } // no author: a user's

// enqueue makes a region of the present group wait. REQUIRES: c.scattering.
func (c *Coordinator) enqueue(v *cluster.View, region uint64) error {
	if v.Region(region) == nil {
		return &RegionNotFound{region}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.queue.push(region, &queued{group: c.group, asked: v.Now})
}

func (c *Coordinator) queued() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.queue.order)
}

// scatterQueued places waiting regions while there is room. A region leaves the queue only when it
// has its operator, so that no client takes it for finished in between.
func (c *Coordinator) scatterQueued(ctx context.Context) {
	if c.queued() == 0 || !c.mayScatter() {
		return
	}
	c.scattering.Lock()
	defer c.scattering.Unlock()
	f := c.forecast(operator.User)
	for n := min(c.queued(), patrolRegions); n > 0 && c.mayScatter() && ctx.Err() == nil; n-- {
		c.mu.Lock()
		region := c.queue.order[0]
		x := c.queue.regions[region]
		canceled := !x.canceled.IsZero()
		c.mu.Unlock()
		again := !canceled && c.scatterLater(ctx, f, region, x)
		c.mu.Lock()
		if c.queue.pop(); again {
			_ = c.queue.push(region, x) // it has just made room
		}
		c.mu.Unlock()
	}
}

// scatterLater places a region of the queue, and reports whether to try it again.
// REQUIRES: c.scattering.
func (c *Coordinator) scatterLater(ctx context.Context, f *placement.Forecast, region uint64, x *queued) (again bool) {
	if !x.failed.IsZero() && f.Now.Sub(x.tried) < tickEvery {
		return true
	}
	err := c.scatter(ctx, f, x.group, region)
	if err == nil || errors.As(err, new(*RegionNotFound)) { // it has merged
		return false
	}
	if x.failed, x.tried = cmp.Or(x.failed, f.Now), f.Now; f.Now.Sub(x.failed) < queuedPatience {
		return true
	}
	c.o.Logger.Warn("region not scattered", "region", region, "err", err)
	return false
}

// scatter places the next region of a group. REQUIRES: c.scattering.
func (c *Coordinator) scatter(ctx context.Context, f *placement.Forecast, group *schedulers.Scatter, region uint64) error {
	if o, held := c.holder(region); held && o.Origin == operator.User { // before the group counts the region
		return &operator.Busy{Region: region, Name: o.Name}
	}
	var to cluster.Placement
	_, err := c.submit(region, func(v *cluster.View, r *cluster.Region) (*operator.Operator, error) {
		goal, change := group.Goal(f, r)
		if to = goal.Placement(r); !change && r.Leader != nil && !r.Joint() { // otherwise build says what is wrong
			return nil, nil
		}
		f.Expect(r, to)
		return c.build(ctx, v, scatterName, r, goal)
	})
	if err == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.scattered = append(c.scattered, scattered{region, to.Leader})
	}
	return err
}

// awaitReady waits while regions elect a leader, finish a split or change their members. The parts
// of a large split take longer than scatterPatience together.
func (c *Coordinator) awaitReady(ctx context.Context, regions []uint64) {
	for waited := time.Duration(0); waited < scatterPatience; waited += scatterPoll {
		var waiting []uint64
		for _, id := range regions {
			if r := c.o.Cluster.Region(id); r != nil && (r.Leader == nil || r.Joint() || c.splitting(id)) {
				waiting = append(waiting, id)
			}
		}
		if len(waiting) == 0 || c.o.Env.Sleep(ctx, scatterPoll) != nil {
			return
		}
		if len(waiting) < len(regions) {
			regions, waited = waiting, 0
		}
	}
}

// splitting reports whether the operator of a split holds a region. It still does between the report
// of the parts and the region's next heartbeat.
func (c *Coordinator) splitting(region uint64) bool {
	o, held := c.holder(region)
	return held && o.Name == "split-region"
}

// holder returns the operator that holds a region.
func (c *Coordinator) holder(region uint64) (o operator.Record, held bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if held = c.ctl.Held(region); held {
		o, _ = c.ctl.Find(region) // it finds every operator that runs
	}
	return o, held
}
