package members

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/scheduler/tso"
	"github.com/flotillakv/flotilla/tests/sim"
)

// client asks for timestamps and ids. It stays with a term until that fails or hangs.
type client struct {
	group *Group
	term  *Term
}

func (c *client) pause() {
	g := c.group
	think := g.Think
	if g.healed {
		think = 2 * time.Second // the run only waits for rest
	}
	g.World.After(upTo(g.Rand, 2*think), c.next)
}

func (c *client) next() {
	g := c.group
	defer c.pause()
	t := cmp.Or(c.term, g.Serving())
	if c.term = nil; t == nil {
		return
	}
	handle := t.timestamps()
	if g.Rand.IntN(8) == 0 {
		count := uint32(1 + g.Rand.IntN(700)) // so that blocks run out
		handle = func(ctx context.Context) error {
			_, err := t.AllocIDs(ctx, count)
			return err
		}
	}
	t.Call(handle, func(err error) {
		if err == nil {
			c.term = t
		}
	})
}

// timestamps begins a request for timestamps, and returns its handler.
func (t *Term) timestamps() func(context.Context) error {
	g := t.group
	before, count := g.newest, uint32(1+g.Rand.IntN(tso.MaxCount)>>g.Rand.IntN(tso.LogicalBits))
	return func(ctx context.Context) error {
		ts, err := t.oracle.Get(ctx, count)
		if err != nil {
			return err
		}
		last := ts.Uint64()
		first := last - uint64(count) + 1
		g.World.Note(first, last)
		switch {
		case first <= before:
			t.fail("timestamp %d is not above %d, which was returned before the request began", first, before)
		case !g.timestamps.add(first, last):
			t.fail("%d timestamps from %d include one that was returned before", count, first)
		}
		g.newest, g.served = max(g.newest, last), g.World.Now()
		g.Tally.Counts[sim.Timestamps]++
		return nil
	}
}

// ranges is a set of numbers, as sorted and disjoint ranges.
type ranges []struct{ first, last uint64 }

// add adds a range, and reports whether all of its numbers were new.
func (s *ranges) add(first, last uint64) bool {
	i := len(*s)
	for i > 0 && (*s)[i-1].first > last {
		i--
	}
	if i > 0 && (*s)[i-1].last >= first {
		return false
	}
	*s = slices.Insert(*s, i, struct{ first, last uint64 }{first, last})
	return true
}
