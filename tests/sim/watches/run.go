package watches

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/feed"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/ledger"
)

// Options describes the feeds and watchers of a run.
type Options struct {
	limits         feed.Limits
	bufferBytes    int64
	window         int           // unread responses of a stream
	preemption     time.Duration // the longest pause of a feed within a step
	crampedPercent int           // of the pages find no room, and wait for a later step
	ingests        bool          // engines take snapshots as tables

	watchers int
	raw      bool          // one of them watches raw keys
	beginAt  time.Duration // the first watch
	life     time.Duration // of a watch, on average

	keys          int           // that this package writes
	writeGap      time.Duration // between two of its writes, on average
	deletePercent int           // of those delete a range
	isolateGap    time.Duration // between two isolations of a store with a stream, on average
}

// tenChanges is the memory of about ten buffered changes.
const tenChanges = 1600

// Draw draws the options of a run.
func Draw(r *rand.Rand) *Options {
	const ms = time.Millisecond
	return &Options{
		limits:      feed.Limits{PageBytes: oneOf(r, 1, 1, 600, 0), PageKeys: oneOf(r, 1, 3, 0), Scans: 1 + r.IntN(2)},
		bufferBytes: oneOf[int64](r, tenChanges/5, tenChanges, 1<<20, 1<<20), window: oneOf(r, 1, 4, 100),
		preemption: oneOf(r, 0, 10*ms, 100*ms), crampedPercent: oneOf(r, 0, 0, 50), ingests: r.IntN(2) == 0,
		watchers: 2 + r.IntN(2), raw: r.IntN(4) == 0, beginAt: oneOf(r, 1000*ms, 1500*ms, 3500*ms), life: oneOf(r, 1500*ms, 4000*ms, time.Minute),
		keys: oneOf(r, 2, 4, 8), writeGap: oneOf(r, 50*ms, 100*ms, 300*ms), deletePercent: oneOf(r, 0, 4, 15), isolateGap: oneOf(r, 3000*ms, time.Minute),
	}
}

func oneOf[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// Spread returns n keys for the cluster's clients, out of Cluster.Keys.
func Spread(keys [][]byte, n int) [][]byte { return spread(keys[len(keys)/3:], n) }

func spread(keys [][]byte, n int) (some [][]byte) {
	for i := range n {
		some = append(some, keys[i*len(keys)/n])
	}
	return some
}

// Cluster is what watches need of a simulated cluster.
type Cluster struct {
	*sim.Site
	Rand   *rand.Rand
	Tally  *sim.Tally
	Ledger *ledger.Ledger
	Keys   [][]byte // at which regions are split; sorted, and of equal length

	// Now returns a new timestamp at once.
	Now func() uint64
	// Delay draws the fate of a client's message.
	Delay func() (d time.Duration, arrives bool)
	// Ask calls answer at the scheduler. The request or the response may be lost.
	Ask func(ctx context.Context, from *sim.Tasks, answer func() uint64) (uint64, error)
	// NewClient starts a process with a client whose transport calls Run.Dial.
	NewClient func() (*kv.Client, *sim.Tasks)
}

// Run is the watches of one run.
type Run struct {
	Cluster
	options  *Options
	record   record
	raw      rawRecord
	stores   []*Store // by machine: the last that has started
	watchers []*watcher

	since uint64 // 0 until the first watch
	goal  uint64 // that all watchers must reach; 0 until the faults have ended
}

// Start plans the writes and the watchers. REQUIRES: no store has started.
func Start(o *Options, c Cluster) *Run {
	r := &Run{Cluster: c, options: o, record: newRecord(c.World), raw: rawRecord{}, stores: make([]*Store, len(c.Machines)+1)}
	c.Ledger.First = mvcc.EncodeKey(Spread(c.Keys, 1)[0])
	for i := range o.watchers {
		w := &watcher{Run: r, number: i}
		w.client, w.tasks = c.NewClient()
		r.watchers = append(r.watchers, w)
		c.World.After(o.beginAt+r.upTo(time.Second), func() { w.tasks.Start(w.run) })
	}
	r.every(o.writeGap, r.write)
	r.every(o.isolateGap, r.isolate)
	return r
}

// isolate cuts a store with a stream off from the others. That may last long enough for it to need a
// snapshot, but not for the stream's ranges to end.
func (r *Run) isolate() {
	if s := oneOf(r.Rand, r.stores[1:]...); s.up() && s.streams > 0 {
		r.Schedule(sim.Plan{{Kind: sim.Isolate, At: r.World.Now(), For: r.upTo(3 * time.Second), Machine: s.machine.ID}})
	}
}

// Rest tells the watchers that the faults have ended. Each stops when it has reached the present.
func (r *Run) Rest() { r.goal = r.Now() }

func (r *Run) resting() bool { return r.goal != 0 }

// Behind returns an error until all watchers have stopped, and the stores have released their watches.
func (r *Run) Behind() error {
	for _, w := range r.watchers {
		if !w.done {
			return fmt.Errorf("%v is at %d, and not yet at %d", w, w.position.Time, r.goal)
		}
	}
	for i, s := range r.stores[1:] {
		if !s.up() || s.streams > 0 || s.buffer.Bytes() > 0 {
			return fmt.Errorf("machine %d is down, or has streams or buffered changes without a watcher", i+1)
		}
	}
	return nil
}

func (r *Run) every(gap time.Duration, f func()) {
	r.World.After(r.upTo(2*gap), func() {
		f()
		r.every(gap, f)
	})
}

func (r *Run) upTo(d time.Duration) time.Duration { return time.Duration(r.Rand.Int64N(int64(d) + 1)) }

func (r *Run) count(c sim.Count) { r.Tally.Counts[c]++ }
