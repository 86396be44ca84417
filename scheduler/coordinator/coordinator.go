package coordinator

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/scheduler/checker"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/recovery"
)

const (
	// patrolRegions is the number of regions that one patrol checks.
	patrolRegions = 128

	// tickEvery is how often operators of silent regions are checked.
	tickEvery = time.Second
)

// Options configures a Coordinator.
type Options struct {
	Cluster *cluster.Cluster

	// NewID yields an id for a peer.
	NewID func(context.Context) (uint64, error)

	// Send sends a command to the store of its target peer. It must not block, and may
	// drop the command.
	Send func(*pdpb.RegionHeartbeatResponse)

	// Ended, if not nil, is called for every operator that ends. It must not block.
	Ended func(operator.Record)

	Repair      bool          // whether replicas are repaired automatically
	DownAfter   time.Duration // how long a replica may be unreachable
	PatrolEvery time.Duration // the pause between patrols
	Limits      operator.Limits

	Env    env.Env
	Logger *slog.Logger
}

// Coordinator runs one term's operators.
type Coordinator struct {
	o Options

	mu       sync.Mutex
	ctl      *operator.Controller
	recovery recovery.Controller

	// Used only by Run.
	at     []byte // the start key of the next patrol
	ticked time.Time
}

// New returns a Coordinator. Patrols and time-outs require Run.
func New(o Options) *Coordinator {
	return &Coordinator{o: o, ctl: operator.NewController(o.Limits)}
}

// Run patrols until ctx ends.
func (c *Coordinator) Run(ctx context.Context) {
	for c.o.Env.Sleep(ctx, c.o.PatrolEvery) == nil {
		if c.o.Repair {
			c.patrol(ctx)
		}
		if now := c.o.Env.Now(); now.Sub(c.ticked) >= tickEvery {
			c.ticked = now
			c.tick(ctx)
		}
	}
}

// patrol asks the checker about the next regions.
func (c *Coordinator) patrol(ctx context.Context) {
	v := c.o.Cluster.View()
	check := &checker.Checker{
		DownAfter: c.o.DownAfter,
		OnTheWay:  c.incoming,
		NewID:     func() (uint64, error) { return c.o.NewID(ctx) },
	}
	regions := c.o.Cluster.Scan(c.at, nil, patrolRegions)
	c.at = nil
	if len(regions) == patrolRegions {
		c.at = regions[len(regions)-1].Meta.EndKey
	}
	for _, r := range regions {
		if c.held(r.ID()) {
			continue
		}
		o, err := check.Check(v, r)
		switch {
		case err != nil && ctx.Err() == nil:
			c.o.Logger.Warn("region not repaired", "region", r.ID(), "err", err)
		case o != nil:
			if _, err := c.add(o); err != nil {
				c.o.Logger.Debug("operator not admitted", "region", r.ID(), "operator", o.Name, "err", err)
			}
			v = c.o.Cluster.View() // the next choice counts this one
		}
	}
}

// tick advances the operators of silent regions, removes drained stores and saves heartbeat times.
func (c *Coordinator) tick(ctx context.Context) {
	v := c.o.Cluster.View()
	c.mu.Lock()
	commands := c.ctl.Tick(v)
	ended := c.ctl.News()
	c.mu.Unlock()
	c.reportEnded(ended)
	for _, command := range commands {
		c.o.Send(command)
	}
	removed, err := c.o.Cluster.FinishRemovals(ctx)
	if len(removed) > 0 {
		c.o.Logger.Info("stores removed permanently", "stores", removed)
	}
	if err != nil && ctx.Err() == nil {
		c.o.Logger.Warn("store not removed, trying again", "err", err)
	}
	if err := c.o.Cluster.SaveHeartbeats(ctx); err != nil && ctx.Err() == nil {
		c.o.Logger.Warn("cannot save the time of a store's last heartbeat, trying again", "err", err)
	}
}

// Observe checks a region that has just reported and sends its leader the next command, if
// there is one.
func (c *Coordinator) Observe(region uint64) {
	if !c.held(region) {
		return
	}
	v := c.o.Cluster.View()
	c.mu.Lock()
	command := c.ctl.Observe(v, region)
	ended := c.ctl.News()
	c.mu.Unlock()
	c.reportEnded(ended)
	if command != nil {
		c.o.Send(command)
	}
}

// add admits an operator and sends its first command.
func (c *Coordinator) add(o *operator.Operator) (operator.Record, error) {
	v := c.o.Cluster.View()
	c.mu.Lock()
	command, err := c.ctl.Add(v, o)
	ended := c.ctl.News()
	var record operator.Record
	if err == nil {
		record, err = c.ctl.Find(o.Region)
	}
	c.mu.Unlock()
	c.reportEnded(ended)
	if err != nil {
		return operator.Record{}, err
	}
	c.o.Logger.Info("operator begins", "operator", record.Name, "region", record.Region, "origin", record.Origin.String(), "steps", record.Steps)
	if command != nil {
		c.o.Send(command)
	}
	return record, nil
}

func (c *Coordinator) reportEnded(ended []operator.Record) {
	for _, r := range ended {
		c.o.Logger.Info("operator ended", "operator", r.Name, "region", r.Region, "origin", r.Origin.String(),
			"status", r.Status.String(), "why", r.End, "took", r.Ended.Sub(r.Began))
		if c.o.Ended != nil {
			c.o.Ended(r)
		}
	}
}

func (c *Coordinator) held(region uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ctl.Held(region)
}

func (c *Coordinator) incoming(store uint64) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ctl.Incoming(store)
}

// Merging reports whether a region is in a merge, as source or target: it must not split
// meanwhile.
func (c *Coordinator) Merging(region uint64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ctl.Merging(region)
}

// Find returns the newest operator of a region.
func (c *Coordinator) Find(region uint64) (operator.Record, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ctl.Find(region)
}

// Running returns the running operators.
func (c *Coordinator) Running() []operator.Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ctl.Running()
}

// Ended returns the recently ended operators, oldest first.
func (c *Coordinator) Ended() []operator.Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ctl.Ended()
}

// Cancel ends a region's operator.
func (c *Coordinator) Cancel(region uint64) error {
	c.mu.Lock()
	err := c.ctl.Cancel(region, "by hand", c.o.Env.Now())
	ended := c.ctl.News()
	c.mu.Unlock()
	c.reportEnded(ended)
	return err
}
