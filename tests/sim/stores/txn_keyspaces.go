package stores

import (
	"bytes"
	"fmt"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/tests/sim"
)

// The registers below firstQuiet belong to clients that read with timestamps ahead of the scheduler
// (txn_early.go). The others belong to the workload, which must not notice those reads. quietBound
// divides the two: a keyspace always begins there, and so does a region.
const (
	firstQuiet = 20
	quietBound = "k2"
)

// Keyspaces is Transactions with keyspaces, and with early readers in some of them. Keyspaces are
// created and dropped all the time, and each store learns of that late. The stores have no gate, so
// regions and requests span several keyspaces, as those of a job for the whole cluster can.
//
// The ledger judges the workload's reads and commits as ever. In addition, no store may calculate a
// commit time below an early read that it has served, or one that is ahead of the scheduler in a
// keyspace without early readers.
func Keyspaces(run sim.Run) sim.Report {
	run.Length, run.Overtime = run.Length/4, run.Length
	w := sim.NewWorld(run.Seed, run.Line)
	o := drawAll(w)
	o.drawTransactions(w.Rand(forTransactions))
	o.txn.drawModes(w.Rand(forTransactions, 2))

	o.operators[split], o.operators[merge], o.briefFaults = true, true, true
	o.txn.keyspaces, o.txn.keys = true, min(o.txn.keys, registers-firstQuiet)

	// Only commits in one round depend on max_ts. Fallbacks still take two phases.
	for i := range o.txn.dialects {
		if d := &o.txn.dialects[i]; d.Protocol == kv.TwoPhases {
			d.Protocol = kv.AsyncCommit
		}
	}
	return play(run, w, o)
}

// EnoughKeyspaces is EnoughTransactions for Keyspaces. A commit must also have followed an early read.
func EnoughKeyspaces(t *sim.Tally) bool {
	return EnoughTransactions(t) && t.Counts[sim.CommitsAfterEarlyReads] > 0
}

// keepsBound reports whether regions must not be merged at a bound.
func (c *cluster) keepsBound(bound []byte) bool {
	return c.options.hasKeyspaces() && bytes.Equal(bound, c.bound([]byte(quietBound)))
}

func (o *options) hasKeyspaces() bool { return o.txn != nil && o.txn.keyspaces }

// changeKeyspaces gives one store a new catalog now and then.
func (t *transactions) changeKeyspaces() {
	t.world.After(t.upTo(500*time.Millisecond), func() {
		if t.cluster.resting {
			return
		}
		if p := t.cluster.running[1+t.rand.IntN(t.cluster.options.machines)]; p != nil {
			p.service.catalog = t.drawCatalog()
		}
		t.changeKeyspaces()
	})
}

// drawCatalog makes each ten registers a keyspace, or else some of them a keyspace each.
func (t *transactions) drawCatalog() *keyspace.Index {
	c := &keyspace.Catalog{Kind: kind.Transactional}
	add := func(prefix []byte) {
		c.Keyspaces = append(c.Keyspaces, keyspace.Keyspace{Prefix: prefix, State: keyspace.Enabled})
	}
	for first := 0; first < registers; first += 10 {
		if first == firstQuiet || t.rand.IntN(3) == 0 {
			add(fmt.Appendf(nil, "k%d", first/10))
			continue
		}
		for register := first; register < min(first+10, registers); register++ {
			if t.rand.IntN(3) == 0 {
				add(keyOf(register))
			}
		}
	}
	return keyspace.NewIndex(c)
}

// regionOf returns the descriptor of a replica, or nil.
func (s *service) regionOf(id uint64) *metapb.Region {
	progress, _ := s.process.store.Progress(id)
	return progress.Region
}
