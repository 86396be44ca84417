package figures

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/figurespb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/internal/heat"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

const (
	// For watchedFor after a call of Figures, the stores are asked every watchEvery.
	watchedFor   = 5 * time.Second
	watchEvery   = time.Second
	watchTimeout = 900 * time.Millisecond

	// firstWait is how long the first call of Figures waits for the stores.
	firstWait = 100 * time.Millisecond

	// stepTimeout limits the calls at the end of a step.
	stepTimeout = 2 * time.Second
)

// Collector collects the figures during one term.
type Collector struct {
	cluster  *cluster.Cluster
	stores   *storecall.Pool
	settings func() *settings.Settings
	env      env.Env
	began    time.Time
	wake     chan struct{} // capacity 1: a watcher has arrived

	mu     sync.Mutex
	ledger *ledger
	looked time.Time     // the last call of Figures
	first  chan struct{} // closed after the first round for watchers; nil while there are none

	heatMu sync.Mutex // its own, because a large map takes milliseconds to draw
	heat   *heat.Map
}

// New returns a collector for a cluster that has just been loaded.
func New(c *cluster.Cluster, stores *storecall.Pool, set func() *settings.Settings, e env.Env) *Collector {
	return &Collector{
		cluster: c, stores: stores, settings: set, env: e, began: e.Now(), wake: make(chan struct{}, 1),
		ledger: newLedger(), heat: heat.New(steps),
	}
}

// Run asks the stores until ctx ends.
func (c *Collector) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { c.watch(ctx) })
	for ctx.Err() == nil {
		// The first round has no earlier one to compare with, so it records a gap. The small addition
		// covers a sleep that ends just before the wall clock says so.
		ending := stepAt(c.env.Now().Add(minInterval)) - 1
		c.endStep(ending, c.ask(ctx, stepTimeout, true))
		_ = c.env.Sleep(ctx, min(time.Unix((ending+2)*stepSeconds, 0).Sub(c.env.Now()), step+minInterval)) // the loop checks ctx
	}
	loops.Wait()
}

func (c *Collector) endStep(step int64, results []result) {
	c.heatMu.Lock()
	defer c.heatMu.Unlock()
	v := c.cluster.View()
	c.mu.Lock()
	traffic, known := c.ledger.endStep(step, v, results)
	c.mu.Unlock()
	c.heat.Record(step, v, traffic, known)
}

// ask calls all stores. Each result is observed when it arrives, so that a store that hangs does not
// delay the figures of the others.
func (c *Collector) ask(ctx context.Context, timeout time.Duration, regions bool) []result {
	return storecall.All(ctx, c.stores, timeout, func(ctx context.Context, store uint64, conn storecall.Conn) (*figurespb.Response, error) {
		response, err := figurespb.NewFiguresClient(conn).GetFigures(ctx, &figurespb.Request{ClusterId: c.cluster.ID(), StoreId: store, Regions: regions})
		c.mu.Lock()
		defer c.mu.Unlock()
		c.ledger.observe(c.env.Now(), result{Store: store, Value: response, Err: err})
		return response, err
	})
}

// watch asks the stores every second while there are watchers, which are callers of Figures.
func (c *Collector) watch(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.wake:
		}
		for first := true; first || c.watched(); first = false {
			began := c.env.Now()
			if c.ask(ctx, watchTimeout, false); first {
				close(c.first) // it changes only after watched has set it to nil
			}
			if c.env.Sleep(ctx, watchEvery-c.env.Now().Sub(began)) != nil {
				return
			}
		}
	}
}

// watched reports whether there are still watchers. If not, the next call of Figures wakes the loop.
func (c *Collector) watched() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.env.Now().Sub(c.looked) > watchedFor {
		c.first = nil
	}
	return c.first != nil
}

// look notes a watcher. If there was none, it waits a moment for new figures.
func (c *Collector) look(ctx context.Context) {
	c.mu.Lock()
	if c.looked = c.env.Now(); c.first == nil {
		c.first = make(chan struct{})
		c.wake <- struct{}{}
	}
	first := c.first
	c.mu.Unlock()
	ctx, cancel := env.WithTimeout(ctx, c.env, firstWait)
	defer cancel()
	select {
	case <-first:
	case <-ctx.Done():
	}
}

// Figures returns the present figures, and keeps them up to date for the next seconds. Its cost does
// not depend on the number of regions.
func (c *Collector) Figures(ctx context.Context) *admin.Figures {
	c.look(ctx)
	v, set := c.cluster.View(), c.settings()
	f := &admin.Figures{Now: v.Now, ClusterID: c.cluster.ID(), Kind: string(c.cluster.Kind()), Regions: v.Total().Regions, Stores: []admin.StoreFigures{}}
	report := health.Judge(health.State{
		Now: v.Now, Began: c.began, Bootstrapped: c.cluster.Bootstrapped(), Stores: v.Stores,
		Regions: func(func(*cluster.Region) bool) {}, // the states of stores do not depend on them
	})
	for _, judged := range report.Stores {
		s, tally := v.Store(judged.ID), v.Tally(judged.ID)
		labels := make(map[string]string)
		for _, label := range s.Meta.Labels {
			labels[label.Key] = label.Value
		}
		f.Stores = append(f.Stores, admin.StoreFigures{
			ID: judged.ID, Address: judged.Addr, Release: s.Release(), Labels: labels, State: string(judged.State),
			Leaving: judged.Leaving, Staged: judged.Staged, Evicted: set.Evicts(judged.ID), DiskFull: judged.DiskFull,
			DiskStalled: judged.DiskStalled, LinkBroken: judged.LinkBroken || judged.NoScheduler,
			Capacity: s.Stats.GetCapacity(), Available: s.Stats.GetAvailable(), Used: s.Stats.GetUsedSize(),
			Leaders: tally.Leaders, Regions: tally.Regions,
		})
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ledger.fill(f, v)
	return f
}

// History returns the last hour of a store, or of the cluster if store is 0.
func (c *Collector) History(store uint64) *admin.History {
	c.mu.Lock()
	defer c.mu.Unlock()
	h := c.ledger.histories[store]
	if store == 0 {
		h = &c.ledger.cluster
	}
	return h.show(c.ledger.lastStep(c.env.Now()))
}

// Heat returns the heat map of the last period, which is at most an hour. It sets the steps of q.
func (c *Collector) Heat(q heat.Query, period time.Duration) *admin.Heat {
	c.heatMu.Lock()
	defer c.heatMu.Unlock()
	v := c.cluster.View()
	c.mu.Lock()
	q.Steps = int(period / step)
	q.FirstStep = c.ledger.lastStep(v.Now) + 1 - int64(q.Steps)
	c.mu.Unlock()
	shown := c.heat.Draw(v, q)
	shown.Start, shown.Step = q.FirstStep*stepSeconds, stepSeconds
	return shown
}
