package stores

import (
	"context"
	"log/slog"
	"strconv"

	kv "github.com/flotillakv/flotilla/kv/client"
	storegc "github.com/flotillakv/flotilla/kv/gc"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/tests/sim"
)

// collection is the scheduler's half of garbage collection. The product's rounds run in one term
// after another, each on a clock of its own, over a database whose messages are lost and delayed.
type collection struct {
	*transactions
	database  *storage.Memory
	term      *txnProcess   // nil between two terms
	collector *gc.Collector // nil until the term has loaded the state
}

// beginTerm starts a scheduler, unless the run collects nothing.
func (c *collection) beginTerm() {
	if c.options.life == 0 || c.term != nil {
		return
	}
	p := c.newProcess()
	p.Scheduler, c.term = true, p
	o := gc.Options{
		Settings:  gc.Settings{Enabled: true, Life: c.options.life, Interval: c.options.interval},
		KV:        remoteDatabase{c.database, p},
		Timestamp: p.Timestamp,
		EndLocks: func(ctx context.Context, upTo, spareAfter uint64) (uint64, error) {
			spared, err := p.client.Internal().EndLocks(ctx, kv.Timestamp(upTo), kv.Timestamp(spareAfter))
			p.requireNoRefusal("the scheduler", err)
			if spared != 0 {
				c.cluster.tally.Counts[sim.SparedTransactions]++
			}
			return uint64(spared), err
		},
		Transactional: func() bool { return true }, Env: p.tasks, Logger: slog.New(slog.DiscardHandler),
	}
	p.tasks.Start(func() {
		for ctx := context.Background(); ; {
			if collector, err := gc.Open(ctx, o); err == nil {
				c.collector = collector
				collector.Run(ctx)
			}
		}
	})
}

// endTerm ends the scheduler wherever it is. Its requests may still arrive.
func (c *collection) endTerm() {
	if c.term != nil {
		c.term.tasks.End()
		c.term, c.collector = nil, nil
	}
}

// change asks the scheduler to change the state of collection. After an error it may still do so.
func (c *collection) change(ctx context.Context, tasks *sim.Tasks, step func(s *safepoint.State, now uint64) error) error {
	k := &call{tasks: tasks, done: tasks.NewEvent()}
	c.carry(func() {
		if collector := c.collector; collector != nil {
			c.term.tasks.Start(func() {
				_, err := collector.Change(context.Background(), step)
				c.carry(func() { k.end(nil, err) })
			})
		}
	})
	return c.wait(ctx, k)
}

// point returns the time up to which a store may delete. It must lie below the stored safe point,
// which clients can read.
func (c *collection) point(ctx context.Context, tasks *sim.Tasks) (uint64, error) {
	if c.collector == nil {
		return 0, errDeaf
	}
	return ask(ctx, c.transactions, tasks, 0, func() (uint64, error) {
		if c.collector == nil {
			return 0, errDeaf
		}
		point, published := c.collector.Points().CollectPoint(), uint64(0)
		if item, _ := c.database.Get(context.Background(), storage.SafePointPath); item != nil { // memory does not fail
			published, _ = strconv.ParseUint(string(item.Value), 10, 64) // 0 if it is damaged
		}
		if point > published {
			c.world.Fail("stores may delete up to %d, and the published safe point is %d", point, published)
		}
		c.ledger.CollectPoint = max(c.ledger.CollectPoint, point)
		return point, nil
	})
}

// remoteDatabase is the scheduler's database as one term reaches it.
type remoteDatabase struct {
	storage.KV
	from *txnProcess
}

func (d remoteDatabase) Get(ctx context.Context, key string) (*storage.Item, error) {
	return ask(ctx, d.from.transactions, d.from.tasks, 0, func() (*storage.Item, error) { return d.KV.Get(ctx, key) })
}

func (d remoteDatabase) Range(ctx context.Context, from, to string, limit int) ([]storage.Item, error) {
	return ask(ctx, d.from.transactions, d.from.tasks, 0, func() ([]storage.Item, error) { return d.KV.Range(ctx, from, to, limit) })
}

func (d remoteDatabase) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	return ask(ctx, d.from.transactions, d.from.tasks, 0, func() (int64, error) { return d.KV.Commit(ctx, txn) })
}

// collect runs the store's half of garbage collection.
func (s *service) collect(executor *txn.KV) {
	p, t := s.process, s.process.cluster.txns
	versions := storegc.Versions{
		KV: executor, Engine: p.engine,
		Timestamp:    func(ctx context.Context) (uint64, error) { return t.timestamp(ctx, s.tasks, 0) },
		CollectPoint: func(ctx context.Context) (uint64, error) { return t.collection.point(ctx, s.tasks) },
	}
	storegc.New(storegc.Options{
		Env: s.tasks, Sweepers: []storegc.Sweeper{sweeper{versions, s}}, Poll: t.options.poll,
		Regions: func() (all []storegc.Region) {
			for _, r := range p.store.Status().Regions {
				all = append(all, storegc.Region{Ref: region.Ref{Region: r.ID, Epoch: r.Epoch}, Leads: r.Leads, Applied: r.Applied})
			}
			return all
		},
	}).Run(context.Background())
}

// sweeper counts the product's sweeps, and makes their writes small, so that they end anywhere in a key.
type sweeper struct {
	storegc.Versions
	service *service
}

func (s sweeper) Sweep(ctx context.Context, ref region.Ref, point uint64, pace storegc.Pace) (storegc.Swept, error) {
	c := s.service.process.cluster
	s.service.sweeping = true
	swept, err := s.Versions.Sweep(ctx, ref, point, smallSteps{pace, c.txns})
	s.service.sweeping = false
	c.tally.Counts[sim.CollectedRows] += uint64(swept.Deleted)
	return swept, err
}

type smallSteps struct {
	storegc.Pace
	*transactions
}

func (s smallSteps) Batch() int {
	if batch := s.Pace.Batch(); s.cluster.resting {
		return batch
	}
	return s.options.sweepRows
}
