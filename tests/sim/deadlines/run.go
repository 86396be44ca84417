package deadlines

import (
	"math/rand/v2"
	"time"

	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/ledger"
)

// Options describe the deadlines of a run.
type Options struct {
	indexBytes int
	ingests    bool          // the rows of snapshots bypass the index, as with Pebble
	preemption time.Duration // the longest pause of an expirer between two of its steps
	jumpGap    time.Duration // between two jumps of clocks, on average; 0: none

	hotKeys            int
	ttl                time.Duration // the longest of a hot key
	pessimisticPercent int
	latePercent        int // of the requests of a second phase
}

// Draw returns the options of a run.
func Draw(r *rand.Rand) *Options {
	return &Options{
		indexBytes:         pick(r, 400, 1000, 4000, 1<<20, 1<<20), // a span takes about 130
		ingests:            r.IntN(3) > 0,
		preemption:         pick(r, 0, 20*time.Millisecond, 400*time.Millisecond),
		jumpGap:            pick(r, 0, 500*time.Millisecond, time.Second, 2*time.Second),
		hotKeys:            pick(r, 2, 6, 12, 24),
		ttl:                pick(r, 200*time.Millisecond, time.Second, 2*time.Second),
		pessimisticPercent: pick(r, 0, 20, 60),
		latePercent:        pick(r, 0, 20, 60),
	}
}

// Cluster is what a run needs of the simulated cluster.
type Cluster struct {
	*sim.Site
	Rand   *rand.Rand
	Tally  *sim.Tally
	Ledger *ledger.Ledger
	Keys   [][]byte // spread over all regions

	LastTimestamp func() uint64
	Resting       func() bool // the faults have ended
}

// Run holds the clocks, the workload and the judge of one run.
type Run struct {
	Cluster
	options *Options
	clocks  clocks

	commits map[uint64]*commit // of clients, by their starts
	newest  map[string]version // of the keys that exist
	serial  int                // of the last value or cold key
}

// Start begins to judge versions, and to let clocks jump.
func Start(o *Options, c Cluster) *Run {
	r := &Run{Cluster: c, options: o, commits: map[uint64]*commit{}, newest: map[string]version{}}
	c.Ledger.OnVersion = r.onVersion
	r.startClocks()
	return r
}

func (r *Run) count(c sim.Count) { r.Tally.Counts[c]++ }

// happens draws whether a fault happens.
func (r *Run) happens(percent int) bool { return !r.Resting() && r.Rand.IntN(100) < percent }

func (r *Run) upTo(d time.Duration) time.Duration { return time.Duration(r.Rand.Int64N(int64(d) + 1)) }

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }
