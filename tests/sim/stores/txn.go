package stores

import (
	"math/rand/v2"

	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/tests/isolation"
	"github.com/flotillakv/flotilla/tests/isolation/workload"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/deadlines"
	"github.com/flotillakv/flotilla/tests/sim/ledger"
	"github.com/flotillakv/flotilla/tests/sim/watches"
)

// Transactions is the tenant whose clients run transactions. The stores, the scheduler's
// commands and the faults are those of Run. Above the stores run the product's handlers and
// executor, and the clients are the product's client, with all of its protocols. Both halves of
// garbage collection run too, with versions that live for seconds at most. Clients also die and
// pause, the scheduler's clock steps, and leaders change between a read and a commit (upset).
//
// Most runs mix the modes of package workload (drawModes). Their stores queue pessimistic locks,
// report them to the deadlock detector, and exchange closed times for reads on followers.
//
// The history must have snapshot isolation, and the rows and messages must satisfy package
// ledger. At the end no lock, waiter or garbage may remain, and closed times must advance.
// A second of transactions
// costs twice as much as one of registers, so the faults last for half of the run's length. A run
// in which too little has happened by then continues, for up to the whole length again.
func Transactions(run sim.Run) sim.Report { return playTransactions(run, true) }

// OptimisticTransactions is Transactions without the modes. It replays seeds that were found so.
func OptimisticTransactions(run sim.Run) sim.Report { return playTransactions(run, false) }

func playTransactions(run sim.Run, modes bool) sim.Report {
	run.Length, run.Overtime = run.Length/2, run.Length
	w := sim.NewWorld(run.Seed, run.Line)
	o := drawAll(w)
	o.drawTransactions(w.Rand(forTransactions))
	if modes {
		o.txn.drawModes(w.Rand(forTransactions, 2))
	}
	return play(run, w, o)
}

// EnoughTransactions reports whether a run counts as one: besides what every tenant needs,
// transactions must have committed, and one must have taken one round or left garbage that was collected.
func EnoughTransactions(t *sim.Tally) bool {
	n := &t.Counts
	return t.Enough() && n[sim.Transactions] >= 20 && n[sim.OnePhaseCommits]+n[sim.AsyncCommits]+n[sim.CollectedRows] > 0
}

// busyEnough reports whether the run so far would count.
func (t *transactions) busyEnough() bool {
	tally := t.cluster.tally
	tally.Faults = t.cluster.Faults
	for _, txn := range t.workload.History() {
		if txn.Outcome == isolation.Committed && !txn.Latest {
			tally.Counts[sim.Transactions]++
		}
	}
	if t.options.keyspaces {
		return EnoughKeyspaces(&tally)
	}
	return EnoughTransactions(&tally)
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
	ledger   *ledger.Ledger
	watches  *watches.Run // nil without them

	deadlines *deadlines.Run // if not nil, it replaces the workload

	collection collection
	upset      upset
	prewrites  map[string]int // with keyspaces, how many have arrived, by start timestamp and key

	processes []*txnProcess
	numbers   int  // of tasks in the history so far
	underWay  int  // messages of clients
	ambushed  bool // the next client that commits is disturbed
}

func newTransactions(c *cluster, weather sim.Weather) *transactions {
	w := c.World
	t := &transactions{cluster: c, world: w, options: c.options.txn, weather: weather, rand: w.Rand(forTransactions, 1)}
	t.oracle.clock = sim.DrawClock(w, t.rand)
	keys := make([][]byte, t.options.keys)
	for i := range keys {
		keys[i] = keyOf(i * registers / len(keys))
	}
	if t.options.keyspaces {
		for i := range keys {
			keys[i] = keyOf(firstQuiet + i*(registers-firstQuiet)/len(keys))
		}
	}
	if t.options.watches != nil {
		keys = watches.Spread(registerKeys[:], len(keys))
	}
	t.workload = workload.New(workload.Options{
		Keys: keys, Now: w.Now, Kinds: t.options.kinds, Modes: t.options.modes, LockWait: t.options.lockWait,
		Shortcuts: true,
	})
	t.ledger = ledger.New(w, &c.tally, keys, func() uint64 { return t.oracle.last })
	t.collection = collection{transactions: t, database: storage.NewMemory()}
	t.startDeadlines()
	for range c.options.clients {
		t.startClient()
	}
	if t.options.life > 0 {
		t.collection.beginTerm()
		t.collection.startReader()
	}
	if t.options.keyspaces {
		t.prewrites = map[string]int{}
		t.startEarlyClients()
		t.changeKeyspaces()
	}
	t.startWatches()
	t.planUpset()
	t.disturbClients()
	t.disturbScheduler()
	return t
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
