package stores

import (
	"math/rand/v2"
	"slices"
	"time"

	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/isolation/workload"
	"github.com/flotillakv/flotilla/tests/sim/deadlines"
	"github.com/flotillakv/flotilla/tests/sim/dialect"
	"github.com/flotillakv/flotilla/tests/sim/watches"
)

// txnOptions describes the transactional clients of a run, its garbage collection, and their faults.
type txnOptions struct {
	tasks         int // in each client
	keys          int // out of the registers' keys; fewer keys mean more conflicts
	kinds         []workload.Kind
	dialects      []dialect.Dialect // each client draws one
	locksInMemory int
	settles       bool // clients ask for outcomes that are unknown

	budget, patience time.Duration // of an operation, and of one call
	hurryPerMille    int           // of the transactions have a short deadline
	repeatPerMille   int           // of the requests arrive twice
	repeatDelay      time.Duration
	clientGap        time.Duration // between two deaths or pauses of clients, on average; 0: none
	schedulerGap     time.Duration // between two steps or restarts of the scheduler; 0: none
	upsetGap         time.Duration // between two upsets; 0: none
	lingerPerMille   int           // of the stores' timestamps are late
	linger           time.Duration // by at most this; after patience they are lost

	life           time.Duration // of versions; 0: nothing is collected
	interval, poll time.Duration // between two rounds of the scheduler, and two polls of a store
	sweepRows      int           // of one write

	modes          []workload.Mode // nil: transactions are optimistic, and read on leaders
	lockWait       time.Duration
	dawdlePerMille int // of the pessimistic locks are held for a while before their client goes on
	dawdle         time.Duration
	pullGap        time.Duration    // between two pulls of closed times
	watchClosed    bool             // the ledger sees every closed time, so the pulls never stop
	watches        *watches.Options // nil: nobody watches

	deadlines *deadlines.Options // nil: no key expires
	keyspaces bool               // the stores have catalogs, and some keyspaces have early readers
}

func (o *options) drawTransactions(r *rand.Rand) {
	milliseconds := func(least, more int) time.Duration { return time.Duration(least+r.IntN(more)) * time.Millisecond }
	mostly := func(d time.Duration) time.Duration { return d * time.Duration(min(1, r.IntN(4))) }
	o.txn = &txnOptions{
		tasks: 1 + r.IntN(2), keys: registers, locksInMemory: []int{0, 2, 1000, 1000}[r.IntN(4)], settles: r.IntN(2) == 0,
		budget: milliseconds(1000, 10_000), patience: milliseconds(300, 2500),
		hurryPerMille: r.IntN(2) * r.IntN(200), repeatPerMille: r.IntN(2) * r.IntN(100), repeatDelay: milliseconds(10, 1<<(5+r.IntN(9))),
		clientGap: mostly(milliseconds(1000, 8000)), schedulerGap: mostly(milliseconds(2000, 15_000)),
		upsetGap: mostly(milliseconds(100, 2000)), lingerPerMille: r.IntN(2) * r.IntN(1000), linger: milliseconds(50, 2500),
		life: mostly(milliseconds(1, 1<<(5+r.IntN(9)))), interval: milliseconds(200, 3000), poll: milliseconds(200, 2000),
		sweepRows: 1 << r.IntN(7),
	}
	if r.IntN(2) == 0 { // one kind on few keys
		o.txn.kinds, o.txn.keys = []workload.Kind{workload.Kind(r.IntN(int(workload.Mixed) + 1))}, 4*(1+r.IntN(4))
	}
	for range 1 + r.IntN(3) {
		protocols := []kv.Protocol{kv.OnePhase, kv.OnePhase, kv.AsyncCommit, kv.TwoPhases}
		o.txn.dialects = append(o.txn.dialects, dialect.Dialect{Protocol: protocols[r.IntN(len(protocols))], Causal: r.IntN(3) == 0, Adamant: r.IntN(3) == 0})
	}
	o.damaged = false // the planted row is not a valid version
	o.config.RegionSplitKeys *= 4
	o.config.RegionMaxKeys *= 4 // a key has many rows
}

// drawModes adds locks and reads on followers to four runs in five. In a third of those, every
// transaction that writes also protects its reads.
func (o *txnOptions) drawModes(r *rand.Rand) {
	if r.IntN(5) == 0 {
		return
	}
	protected := r.IntN(3) == 0
	for _, mode := range workload.AllModes() {
		if r.IntN(2) == 0 && !(protected && mode.AllowsSkew()) {
			o.modes = append(o.modes, mode)
		}
	}
	if protected || r.IntN(2) == 0 {
		o.modes = append(o.modes, workload.PessimisticForUpdate)
	}
	for i := range o.dialects {
		o.dialects[i].Unforced = r.IntN(4) == 0
	}
	o.lockWait = []time.Duration{0, 0, 0, -1, 30 * time.Millisecond, 2 * time.Second}[r.IntN(6)]
	o.dawdlePerMille, o.dawdle = r.IntN(300), time.Duration(10<<r.IntN(6))*time.Millisecond
	if r.IntN(3) == 0 { // a crowd on few keys, which deadlocks
		o.kinds, o.keys = []workload.Kind{[]workload.Kind{workload.Bank, workload.Bank, workload.Lists, workload.Skew, workload.Mixed}[r.IntN(5)]}, 4
		o.modes = append(o.modes, slices.Repeat([]workload.Mode{workload.PessimisticForUpdate}, 3)...)
		o.tasks, o.dawdlePerMille, o.dawdle, o.lockWait = 2, 500+r.IntN(500), max(o.dawdle, 80*time.Millisecond), max(o.lockWait, 0)
	}
	o.pullGap = time.Duration(500<<r.IntN(2)) * time.Millisecond
	o.watchClosed = slices.ContainsFunc(o.modes, workload.Mode.OnReplicas) && r.IntN(4) > 0
}

// protected reports whether no transaction of the run may have write skew.
func (o *txnOptions) protected() bool {
	writes := func(m workload.Mode) bool { return !m.OnReplicas() }
	return slices.ContainsFunc(o.modes, writes) && !slices.ContainsFunc(o.modes, workload.Mode.AllowsSkew)
}
