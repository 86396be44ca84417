package watch

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client/internal/changes"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

var seeds = flag.Uint64("seeds", 150, "the number of seeds for TestModel")

// TestModel compares watches with all combinations of options against the record of a cluster whose
// regions move, and whose stores and scheduler fail.
func TestModel(t *testing.T) {
	for seed := range *seeds {
		if !t.Run(fmt.Sprint(seed), func(t *testing.T) { runModel(t, seed) }) {
			return
		}
	}
}

func TestASeedRepeatsItsEvents(t *testing.T) {
	for seed := range uint64(5) {
		require.Equal(t, runModel(t, seed), runModel(t, seed))
	}
}

func runModel(t *testing.T, seed uint64) (events []changes.Event) {
	f := newFake(t, seed)
	chance := func(n int) bool { return f.rand.IntN(n) == 0 }
	o := changes.Options{Contents: chance(2), Transactions: chance(2), BufferBytes: 500 << f.rand.IntN(8)}
	if chance(2) {
		o.Start, o.End = keyOf(f.rand.IntN(4)), keyOf(4+f.rand.IntN(8))
	}
	for range 30 {
		if f.commit(); chance(30) {
			o.After = f.last
		}
	}
	end := f.last + 10*second
	if chance(2) {
		o.Until = max(o.After, f.last-100) + f.rand.Uint64N(4)*3*second
	}
	f.background(100*time.Millisecond, 100, func() {
		switch f.commit(); f.rand.IntN(25) {
		case 0:
			f.rearrange()
		case 1, 2:
			f.deleteRange()
		case 3, 4:
			member := f.rand.IntN(storeCount + 1)
			f.down[member] = errDown
			f.background(time.Second, 1, func() { f.down[member] = nil })
		}
	})
	if chance(5) {
		f.background(3*time.Second, 1, func() { f.frozen[1] = true })
		f.background(20*time.Second, 1, func() { f.frozen[1] = false })
	}
	require.NoError(t, f.watch(o, 10*time.Minute, func(e changes.Event) bool {
		if events = append(events, e); chance(200) {
			f.sleep(time.Second)
		}
		return e.Resolved < end
	}))
	check(f, o, events)
	return events
}

// checker follows the events of a watch as a consumer that keeps a copy would.
type checker struct {
	*fake
	o               changes.Options
	start, resolved uint64

	delivered [keyCount][]uint64         // commit times
	copied    [keyCount][]*feedpb.Change // since the last reset
	resetAt   [keyCount]uint64

	reset *feedpb.Slice  // whose contents may follow
	open  *feedpb.Change // of the transaction that lacks its Commit
	order []uint64       // the time and start of the last transaction or reset
}

func check(f *fake, o changes.Options, events []changes.Event) {
	c := &checker{fake: f, o: o, start: o.After}
	first := slices.IndexFunc(events, func(e changes.Event) bool { return e.Kind == changes.Resolved })
	if o.After == 0 {
		c.start = events[first].Resolved
		c.expect(o.Contents || first == 0, "the first event is the start")
	}
	c.expect(!o.Contents || events[first].Resolved == c.start, "the start follows the contents")
	c.expect(o.Until == 0 || events[len(events)-1].Resolved == o.Until, "the last event is Until")
	for k := range keyCount {
		if v := f.read(k, c.start, c.start); v != nil && !o.Contents {
			c.copied[k] = []*feedpb.Change{{Commit: v.commit}}
		}
	}
	for _, e := range events {
		if !e.Contents {
			c.reset = e.Reset
		}
		switch e.Kind {
		case changes.Put, changes.Delete:
			c.onChange(e)
		case changes.Commit:
			c.expect(c.open.GetStart() == e.Change.Start, "Commit follows its changes")
			c.open = nil
		case changes.Reset:
			c.onReset(e.Reset)
		case changes.Resolved:
			c.onResolved(e.Resolved)
		}
	}
}

func (c *checker) expect(holds bool, rule string) {
	if !holds {
		c.t.Fatalf("broken rule: %s; resolved %d, options %+v", rule, c.resolved, c.o)
	}
}

// inOrder checks that a step comes between transactions, and not before an earlier step.
func (c *checker) inOrder(at, start uint64) {
	next := []uint64{at, start}
	order := slices.Compare(c.order, next)
	c.expect(!c.o.Transactions || c.open == nil && (order < 0 || order == 0 && at == start), "the order of commits")
	c.order = next
}

func (c *checker) onChange(e changes.Event) {
	change, k := e.Change, e.Change.Key[0]-firstKey
	c.expect(within(change.Key, c.o.Start, c.o.End) && change.Delete == (e.Kind == changes.Delete), "the key is watched")
	if c.copied[k] = append(c.copied[k], change); e.Contents {
		c.expect(c.reset != nil && change.Commit <= c.reset.After, "contents follow their reset")
		return
	}
	c.expect(change.Commit > slices.Max(append(c.delivered[k], c.start, c.resolved, c.resetAt[k])), "changes come once and in order")
	c.expect(c.o.Until == 0 || change.Commit <= c.o.Until, "no change is after Until")
	c.delivered[k] = append(c.delivered[k], change.Commit)
	if c.o.Transactions && c.open.GetStart() != change.Start {
		c.inOrder(change.Commit, change.Start)
		c.open = change
	}
}

func (c *checker) onReset(reset *feedpb.Slice) {
	c.expect(reset.After >= max(c.start, c.resolved), "no reset goes back in time")
	c.expect(c.o.Until == 0 || reset.After <= c.o.Until, "no reset is after Until")
	c.inOrder(reset.After, reset.After)
	for k := range keyCount {
		if within(keyOf(k), reset.Start, reset.End) {
			c.expect(reset.DeletedAt != 0 || c.o.Contents && c.resetAt[k] == 0, "the contents come once")
			c.copied[k], c.resetAt[k] = nil, reset.After
		}
	}
}

func (c *checker) onResolved(mark uint64) {
	c.expect(mark > c.resolved, "marks rise")
	c.inOrder(mark, mark)
	c.resolved = mark
	for k := range keyCount {
		if !within(keyOf(k), c.o.Start, c.o.End) {
			continue
		}
		for _, v := range c.versions[k] {
			c.expect(v.erased != 0 || v.commit <= c.start || v.commit > mark || slices.Contains(c.delivered[k], v.commit), "no change is lost")
		}
		var have *feedpb.Change
		for _, change := range c.copied[k] {
			if change.Commit <= mark {
				have = change
			}
		}
		equals := func(v *version) bool {
			return v == nil && (have == nil || have.Delete) || v != nil && v.commit == have.GetCommit()
		}
		// A later deletion of a range may already have removed the key's past.
		c.expect(c.resetAt[k] > mark || equals(c.read(k, mark, mark)) || equals(c.read(k, mark, c.last)), "the copy equals a read")
	}
}
