package gc

import (
	"context"
	"log/slog"
	"time"

	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// The defaults of a store's settings.
const (
	DefaultRate = 10_000
	DefaultPoll = 10 * time.Second
)

// Options configures a Collector.
type Options struct {
	Env      env.Env // nil: the real one
	Sweepers []Sweeper

	// Regions returns the store's replicas, in an order that depends on nothing else.
	Regions func() []Region

	// Rate returns the rows that may be deleted per second while collection keeps up, or 0 for no
	// limit. Nil means DefaultRate.
	Rate func() int

	Poll    time.Duration // between two requests for a sweeper's point; 0 means DefaultPoll
	Logger  *slog.Logger  // nil: silent
	Metrics prometheus.Registerer
}

// Collector is the garbage collector of one store. It belongs to one task.
type Collector struct {
	o       Options
	notes   []notes // of each sweeper
	pace    *pace
	metrics *metrics
}

// New returns a collector. It does nothing until Run is called.
func New(o Options) *Collector {
	if o.Env == nil {
		o.Env = env.Real()
	}
	if o.Rate == nil {
		o.Rate = func() int { return DefaultRate }
	}
	if o.Poll <= 0 {
		o.Poll = DefaultPoll
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return &Collector{o: o, notes: make([]notes, len(o.Sweepers)), pace: newPace(o.Env), metrics: newMetrics(o.Metrics)}
}

// Run collects until ctx ends.
func (c *Collector) Run(ctx context.Context) {
	for c.o.Env.Sleep(ctx, c.o.Poll) == nil {
		c.Poll(ctx)
	}
}

// Poll makes one pass for each sweeper that has work. The next call retries the regions that fail.
func (c *Collector) Poll(ctx context.Context) {
	for i, s := range c.o.Sweepers {
		point, err := s.Point(ctx)
		if err != nil {
			continue // the store reports a missing scheduler elsewhere
		}
		var due []Region
		if own := regionPoints(s); point != 0 || len(own) > 0 {
			due = c.notes[i].due(c.o.Regions(), point, own)
		}
		c.metrics.waiting.WithLabelValues(s.Name()).Set(float64(len(due)))
		if len(due) > 0 {
			p := &pass{Collector: c, sweeper: s, notes: c.notes[i], point: point}
			p.run(ctx, due)
		}
	}
}

// pass is one visit of the regions that are due. It is the Pace of their sweeps.
type pass struct {
	*Collector
	sweeper Sweeper
	notes   notes
	point   uint64 // the newest
	polled  time.Time
	swept   []Region

	read, deleted int
}

func (p *pass) run(ctx context.Context, due []Region) {
	name, began := p.sweeper.Name(), p.o.Env.Now()
	now, err := p.sweeper.Now(ctx)
	if err != nil {
		now = 0 // any write makes a region due at the next point
	}
	p.polled = began
	p.pace.begin(began, p.point)
	var failure error
	for _, r := range due {
		err := p.sweep(ctx, r, now)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			failure = err
			p.metrics.sweeps.WithLabelValues(name, "failed").Inc()
			continue
		}
		p.swept = append(p.swept, r)
		p.metrics.waiting.WithLabelValues(name).Dec()
		p.metrics.sweeps.WithLabelValues(name, "ok").Inc()
	}
	ended := p.o.Env.Now()
	p.pace.end(ended)
	line := []any{"garbage", name, "point", p.point, "regions", len(p.swept), "read", p.read, "deleted", p.deleted, "took", ended.Sub(began)}
	if failure != nil {
		line = append(line, "postponed", len(due)-len(p.swept), "err", failure)
	}
	p.o.Logger.Info("garbage collection pass finished", line...)
}

// sweep visits one region, and notes when the next visit is due.
func (p *pass) sweep(ctx context.Context, r Region, now uint64) error {
	point := max(p.point, regionPoints(p.sweeper)[r.Ref])
	if point == 0 { // the region has lost its own point during the pass
		return nil
	}
	swept, err := p.sweeper.Sweep(ctx, r.Ref, point, p)
	p.deleted += swept.Deleted
	p.metrics.deleted.WithLabelValues(p.sweeper.Name()).Add(float64(swept.Deleted))
	if errors.As(err, new(*region.EntryTooLarge)) {
		p.pace.shrink()
	}
	if errors.As(err, new(*engine.Corrupt)) {
		p.o.Logger.Error("garbage collection met a damaged row and skips the rest of the region; run a consistency check", "region", r.Ref.Region, "err", err)
		swept.Next = 0 // a scan at every poll would not get further
	} else if err != nil {
		return err
	}
	p.notes[r.Ref.Region] = note{version: r.Ref.Epoch.Version, applied: r.Applied, point: point, next: swept.Next, now: now}
	return err
}

// Batch implements Pace.
func (p *pass) Batch() int {
	p.pace.follow(p.o.Rate())
	p.metrics.rate.Set(float64(p.pace.rate))
	return p.pace.batch()
}

// Wait implements Pace. It also polls the point, for the boost and for the remaining regions.
func (p *pass) Wait(ctx context.Context, read, deleting int) error {
	if now := p.o.Env.Now(); now.Sub(p.polled) >= p.o.Poll {
		if point, err := p.sweeper.Point(ctx); err == nil {
			p.point = max(p.point, point)
		}
		p.polled = p.o.Env.Now()
		p.pace.polled(now, p.point, func(since uint64) bool { return p.sweeper.Grown(p.swept, since, p.point) })
	}
	p.read += read
	p.metrics.read.WithLabelValues(p.sweeper.Name()).Add(float64(read))
	return p.pace.wait(ctx, read, deleting)
}
