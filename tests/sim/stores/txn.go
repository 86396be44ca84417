package stores

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/isolation/workload"
	"github.com/flotillakv/flotilla/tests/sim"
)

// Transactions is the tenant whose clients run transactions. The stores, the scheduler's
// commands and the faults are those of Run. Above the stores run the product's handlers and
// executor, and the clients are the product's client. Clients also die and pause, and the
// scheduler's clock steps.
//
// The history must have snapshot isolation, the messages must satisfy protocol, and at the
// end no lock may remain. A second of transactions costs twice as much as one of registers,
// so the faults last for half of the run's length.
func Transactions(run sim.Run) sim.Report {
	run.Length /= 2
	w := sim.NewWorld(run.Seed, run.Line)
	o := drawAll(w)
	o.drawTransactions(w.Rand(forTransactions))
	return play(run, w, o)
}

// EnoughTransactions reports whether a run counts as one: besides what every tenant needs,
// transactions must have committed.
func EnoughTransactions(t *sim.Tally) bool { return t.Enough() && t.Counts[sim.Transactions] >= 20 }

// txnOptions describes the transactional clients of a run and their faults.
type txnOptions struct {
	tasks         int // in each client
	keys          int // out of the registers' keys; fewer keys mean more conflicts
	kinds         []workload.Kind
	locksInMemory int
	settles       bool // clients ask for outcomes that are unknown

	budget, patience time.Duration // of an operation, and of one call
	hurryPerMille    int           // of the transactions have a short deadline
	repeatPerMille   int           // of the requests arrive twice
	repeatDelay      time.Duration
	clientGap        time.Duration // between two deaths or pauses of clients, on average; 0: none
	schedulerGap     time.Duration // between two steps or restarts of the scheduler; 0: none
}

func (o *options) drawTransactions(r *rand.Rand) {
	milliseconds := func(least, more int) time.Duration { return time.Duration(least+r.IntN(more)) * time.Millisecond }
	mostly := func(d time.Duration) time.Duration { return d * time.Duration(min(1, r.IntN(4))) }
	o.txn = &txnOptions{
		tasks: 1 + r.IntN(2), keys: registers, locksInMemory: []int{0, 2, 1000, 1000}[r.IntN(4)], settles: r.IntN(2) == 0,
		budget: milliseconds(1000, 10_000), patience: milliseconds(300, 2500),
		hurryPerMille: r.IntN(2) * r.IntN(200), repeatPerMille: r.IntN(2) * r.IntN(100), repeatDelay: milliseconds(10, 1<<(5+r.IntN(9))),
		clientGap: mostly(milliseconds(1000, 8000)), schedulerGap: mostly(milliseconds(2000, 15_000)),
	}
	if r.IntN(2) == 0 { // one kind on few keys
		o.txn.kinds, o.txn.keys = []workload.Kind{workload.Kind(r.IntN(int(workload.Mixed) + 1))}, 4*(1+r.IntN(4))
	}
	o.damaged = false // the planted row is not a valid version
	o.config.RegionSplitKeys *= 4
	o.config.RegionMaxKeys *= 4 // a key has many rows
}

// transactions holds the clients of a transactional run, and what they share.
type transactions struct {
	cluster  *cluster
	world    *sim.World
	options  *txnOptions
	weather  sim.Weather
	rand     *rand.Rand
	oracle   oracle
	workload *workload.Workload
	protocol *protocol

	processes []*txnProcess
	numbers   int  // of tasks in the history so far
	underWay  int  // messages of clients
	ambushed  bool // the next client that commits is disturbed
}

func newTransactions(c *cluster, weather sim.Weather) *transactions {
	w := c.World
	t := &transactions{
		cluster: c, world: w, options: c.options.txn, weather: weather, rand: w.Rand(forTransactions, 1),
		protocol: &protocol{world: w, tally: &c.tally, known: map[uint64]*seen{}},
	}
	t.oracle.clock = sim.DrawClock(w, t.rand)
	keys := make([][]byte, t.options.keys)
	for i := range keys {
		keys[i] = keyOf(i * registers / len(keys))
	}
	t.workload = workload.New(workload.Options{Keys: keys, Now: w.Now, Kinds: t.options.kinds})
	for range c.options.clients {
		t.startClient()
	}
	t.disturbClients()
	t.disturbScheduler()
	return t
}

// rest waits until the clients have ended, lets a new client read everything, and judges the
// run. REQUIRES: the faults have ended.
func (t *transactions) rest() error {
	c := t.cluster
	if err := c.await("no rest", func() error { return cmp.Or(t.idle(), c.level()) }); err != nil {
		return err
	}
	t.requireLocks(t.protocol.mayRemain, "its client has not removed")
	t.oracle.offset += 2 * time.Minute // all locks expire
	read := errors.New("the last read does not end")
	p := t.newProcess()
	p.tasks.Start(func() {
		for read != nil {
			read = t.workload.Finish(context.Background(), p.client)
		}
	})
	if err := c.await("no last read", func() error { return cmp.Or(read, c.level()) }); err != nil {
		return err
	}
	t.requireLocks(func(uint64) bool { return false }, "the last read has not resolved")
	t.checkHistory()
	for _, p := range c.running[1:] {
		p.count()
	}
	return t.world.Err()
}

// idle returns an error while a task of a client or a store runs, or a message is on its way.
func (t *transactions) idle() error {
	for _, p := range t.processes {
		if n := p.tasks.Len(); n > 0 {
			return errors.Errorf("a client has %d tasks", n)
		}
	}
	for _, p := range t.cluster.running[1:] {
		if p != nil && len(p.service.open) > 0 {
			return errors.Errorf("machine %d serves %d requests", p.machine.ID, len(p.service.open))
		}
	}
	if t.underWay > 0 {
		return errors.Errorf("%d messages are on their way", t.underWay)
	}
	return nil
}

// requireLocks fails the run if a store has a lock of a transaction that is not allowed one.
func (t *transactions) requireLocks(allowed func(start uint64) bool, complaint string) {
	for _, p := range t.cluster.running[1:] {
		if err := eachLock(p, func(key []byte, l mvcc.Lock) error {
			if !allowed(l.Start) {
				return fmt.Errorf("transaction %d has a lock on %q that %s", l.Start, key, complaint)
			}
			return nil
		}); err != nil {
			t.world.Fail("machine %d: %v", p.machine.ID, err)
		}
	}
}

func (t *transactions) checkHistory() {
	report, counts := t.workload.Check(), &t.cluster.tally.Counts
	if len(report.Findings) > 0 {
		t.world.Fail("%d anomalies; the first: %v", len(report.Findings), report.Findings[0])
	}
	counts[sim.Transactions], counts[sim.FailedTransactions] = uint64(report.Committed), uint64(report.Failed)
	counts[sim.WriteSkews] = uint64(report.WriteSkews)
}

// end releases the coroutines of a run.
func (t *transactions) end() {
	for _, p := range t.processes {
		p.tasks.End()
	}
	for _, p := range t.cluster.running {
		if p != nil {
			p.service.tasks.End()
		}
	}
}
