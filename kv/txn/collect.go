package txn

import (
	"context"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// CollectOptions configures Collect. The zero value collects at full speed.
type CollectOptions struct {
	// Engine, if not nil, is the backend's engine. Rows are then read from it directly, and do
	// not count as load of the region.
	Engine engine.Engine

	// Batch returns the number of rows that the next write should delete; nil means 256.
	Batch func() int

	// Pace, if not nil, is called with the rows read since its last call, and about how many
	// the next write deletes. No latch or view is held meanwhile. Its error ends the collection.
	Pace func(ctx context.Context, read, deleting int) error
}

// Collected is the result of Collect.
type Collected struct {
	Read, Deleted int // rows

	// Next is a lower bound of the safe points at which the remaining rows hold garbage, or
	// mvcc.Never. It is valid only if Collect has succeeded.
	Next uint64
}

const (
	collectRows = 256 // of a write, by default
	searchRows  = 8   // read from one view, for each row of a write
)

// Collect deletes the rows of a region that no read at or above safe can see (mvcc.Garbage). Each
// write raises the region's floor to safe; a region without garbage gets no write. After an error
// the region is consistent, and a later call deletes the rest.
// REQUIRES: every transaction that began at or before safe has ended on all of its keys.
func (kv *KV) Collect(ctx context.Context, ref region.Ref, safe uint64, o CollectOptions) (Collected, error) {
	if safe == percolator.Newest {
		return Collected{}, request.Invalidf("%d is not a safe point", safe)
	}
	if o.Batch == nil {
		o.Batch = func() int { return collectRows }
	}
	if o.Pace == nil {
		o.Pace = func(context.Context, int, int) error { return nil }
	}
	c := &collection{CollectOptions: o, kv: kv, ref: ref, safe: safe, total: Collected{Next: mvcc.Never}}
	err := c.run(ctx)
	return c.total, err
}

// collection is one call of Collect. It searches for keys with garbage without latches, and then
// decides again under the latches of those keys.
type collection struct {
	CollectOptions
	kv   *KV
	ref  region.Ref
	safe uint64

	from    []byte          // where the search continues
	ended   bool            // the search has reached the end of the region
	pending []mvcc.Progress // keys that had garbage, in order
	total   Collected
	paced   int // total.Read at the last call of Pace
}

func (c *collection) run(ctx context.Context) (err error) {
	for !c.ended || len(c.pending) > 0 {
		limit := max(1, c.Batch())
		deleting := limit
		if len(c.pending) == 0 {
			if deleting, err = c.search(ctx, limit); err != nil {
				return err
			}
		}
		if err := c.Pace(ctx, c.total.Read-c.paced, deleting); err != nil {
			return err
		}
		c.paced = c.total.Read
		if len(c.pending) > 0 {
			if err := c.delete(ctx, limit); err != nil {
				return err
			}
		}
	}
	return nil
}

// search finds the keys of the next write, and returns how many rows it would delete.
func (c *collection) search(ctx context.Context, limit int) (rows int, err error) {
	view, err := c.kv.backend.Snapshot(ctx, c.ref, backend.Read{})
	if err != nil {
		return 0, err
	}
	defer view.Close()
	from, to, empty := request.Clip(view.Region(), c.from, nil)
	if c.ended = empty; empty {
		return 0, nil
	}
	r := mvcc.NewReaderOf(view, from, to)
	defer func() { _ = r.Close() }() // the reads have reported their errors
	g, done := c.garbage(r, from, to, limit)
	defer done()
	var w mvcc.Writes
	for !g.Full(&w) && g.Read < searchRows*limit {
		key, err := g.Key()
		if c.ended = key == nil; c.ended {
			return w.Len(), err
		}
		before := w.Len()
		if _, err := g.Collect(&w, &mvcc.Progress{Key: key}); err != nil {
			return 0, err
		}
		if w.Len() > before {
			c.pending = append(c.pending, mvcc.Progress{Key: key})
		}
		c.from = key
	}
	c.from = mvcc.After(c.from)
	return w.Len(), nil
}

// delete writes one batch of the pending keys' garbage.
func (c *collection) delete(ctx context.Context, limit int) error {
	keys := make([]percolator.Key, len(c.pending))
	for i, p := range c.pending {
		keys[i] = storedKey(p.Key)
	}
	rows := 0
	err := c.kv.change(ctx, c.ref, keys, func(r *mvcc.Reader, w *mvcc.Writes) error {
		g, done := c.garbage(r, keys[0].Stored, mvcc.After(keys[len(keys)-1].Stored), limit)
		defer done()
		for len(c.pending) > 0 && !g.Full(w) {
			finished, err := g.Collect(w, &c.pending[0])
			if err != nil {
				return err
			}
			if finished {
				c.pending = c.pending[1:]
			}
		}
		rows = w.Len()
		return g.Verify()
	})
	if err == nil {
		c.total.Deleted += rows
	}
	return err
}

// garbage returns a collector over [from, to), the range of r, and a function that ends it. A view
// of c.Engine is later than that of r. That is harmless: latched keys do not change, and a write
// is refused if the term or the region has changed.
func (c *collection) garbage(r *mvcc.Reader, from, to []byte, limit int) (g *mvcc.Garbage, done func()) {
	var direct engine.Snapshot
	if c.Engine != nil {
		direct = c.Engine.Snapshot()
		r = mvcc.NewReaderOf(direct, from, to)
	}
	g = r.Garbage(c.safe, limit)
	return g, func() {
		c.total.Read += g.Read
		c.total.Next = min(c.total.Next, g.Next)
		if direct != nil {
			_ = r.Close() // the reads have reported their errors
			direct.Close()
		}
	}
}

// storedKey returns the key that has this encoded form.
func storedKey(stored []byte) percolator.Key {
	user, _ := mvcc.DecodeKey(stored) // only errors show it
	return percolator.Key{User: user, Stored: stored}
}
