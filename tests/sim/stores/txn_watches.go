package stores

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/engine"
	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/driver"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/watches"
)

// Watches is Transactions with the feeds, watchers and judge of package watches. It is for many short
// runs: the faults last for an eighth of the run's length, and regions change more often.
func Watches(run sim.Run) sim.Report {
	run.Length /= 8
	w := sim.NewWorld(run.Seed, run.Line)
	o, r := drawAll(w), w.Rand(forTransactions)
	o.drawTransactions(r)
	t := o.txn
	if r.IntN(3) == 0 {
		t.drawModes(r)
	}
	t.watches, t.watchClosed = watches.Draw(r), false
	t.keys, t.life, t.upsetGap = min(t.keys, 24), t.life*4, t.upsetGap*4
	o.machines, o.replicas, o.clients, o.segmentBytes = min(o.machines, 4), min(o.replicas, 3), 2, 16<<10
	o.gap, o.checkGap, o.applyDelay = o.gap/4, time.Hour, o.applyDelay/4
	o.think, t.patience, t.linger, o.briefFaults = o.think/2, t.patience/2, t.linger/4, true
	if o.operators[split], o.operators[merge] = true, true; r.IntN(2) == 0 { // moves hinder merges
		o.operators, o.apart = [operatorKinds]bool{transferLeader: true, split: true, merge: true}, false
	}
	o.config.Lease = raftstore.DefaultConfig().Lease // only a lease closes a region
	return play(run, w, o)
}

// startWatches starts the watchers, if the run has any.
func (t *transactions) startWatches() {
	if t.options.watches == nil {
		return
	}
	t.watches = watches.Start(t.options.watches, watches.Cluster{
		Site: t.cluster.Site, Rand: t.rand, Tally: &t.cluster.tally, Ledger: t.ledger, Keys: registerKeys[:], Now: t.oracle.next, Delay: t.delay,
		Ask: func(ctx context.Context, tasks *sim.Tasks, answer func() uint64) (uint64, error) {
			return ask(ctx, t, tasks, 0, func() (uint64, error) { return answer(), nil })
		},
		NewClient: func() (*kv.Client, *sim.Tasks) {
			p := t.newProcess()
			return p.client, p.tasks
		},
	})
}

// withFeed returns the engine for a starting store, which in a run with watches has a feed.
func (p *process) withFeed(e engine.Engine) engine.Engine {
	if t := p.cluster.txns; t != nil && t.watches != nil {
		p.service.feed, e = t.watches.NewStore(p.machine, e)
	}
	return e
}

// Feed implements driver.FeedTransport.
func (p *txnProcess) Feed(ctx context.Context, store uint64) (driver.FeedStream, error) {
	return p.watches.Dial(ctx, p.tasks, int(store))
}

// catchUp ends a run with watches. Collection has ended, so the watchers must resolve abandoned locks.
func (t *transactions) catchUp() error {
	t.oracle.offset += 2 * time.Minute // all locks expire
	t.watches.Rest()
	if err := t.cluster.await("a watch does not catch up", t.watches.Behind); err != nil {
		return err
	}
	for _, p := range t.cluster.running[1:] {
		p.count()
	}
	return nil
}
