package stores

import (
	"math/rand/v2"
	"time"

	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/isolation/workload"
)

// txnOptions describes the transactional clients of a run, its garbage collection, and their faults.
type txnOptions struct {
	tasks         int // in each client
	keys          int // out of the registers' keys; fewer keys mean more conflicts
	kinds         []workload.Kind
	dialects      []dialect // each client draws one
	locksInMemory int
	settles       bool          // clients ask for outcomes that are unknown
	upgradeAt     time.Duration // before it, stores neither calculate commit times nor collect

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
}

// dialect is the way in which a client commits. The last two fields make the product's client send
// what other clients send.
type dialect struct {
	protocol kv.Protocol
	causal   bool // its prewrites have no new timestamp, so only the store's reads raise the commit time
	adamant  bool // its prewrites cannot fall back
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
		o.txn.dialects = append(o.txn.dialects, dialect{protocols[r.IntN(len(protocols))], r.IntN(3) == 0, r.IntN(3) == 0})
	}
	if r.IntN(8) == 0 {
		o.txn.upgradeAt = milliseconds(0, 10_000)
	}
	o.damaged = false // the planted row is not a valid version
	o.config.RegionSplitKeys *= 4
	o.config.RegionMaxKeys *= 4 // a key has many rows
}
