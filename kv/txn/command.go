package txn

import (
	"context"

	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/latch"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// command is a request that changes keys of one region.
type command struct {
	keys   []percolator.Key     // sorted
	decide func(d *draft) error // after an error nothing is written

	guard  *latch.Guard
	flight *flight // nil unless the store has calculated a commit time
}

// draft is the view that a command decides from, and the rows that it wants to write.
type draft struct {
	view   backend.Snapshot
	reader *mvcc.Reader
	writes mvcc.Writes
}

// step decides how some keys change. It reads from r and adds rows to w. After an error
// nothing is written.
type step func(r *mvcc.Reader, w *mvcc.Writes) error

// change executes a step as a command.
// REQUIRES: keys is sorted.
func (kv *KV) change(ctx context.Context, ref region.Ref, keys []percolator.Key, decide step) error {
	return kv.execute(ctx, ref, &command{keys: keys, decide: func(d *draft) error { return decide(d.reader, &d.writes) }})
}

// execute latches the keys, reads, decides, and writes in the term of the read. It holds
// the latches until the write's outcome is known. Without keys it only checks the region.
func (kv *KV) execute(ctx context.Context, ref region.Ref, c *command) error {
	if len(c.keys) == 0 {
		return kv.refusal(ctx, ref)
	}
	if err := kv.latch(ctx, ref, c); err != nil {
		return err
	}
	change, err := kv.decide(ctx, ref, c)
	if err != nil || change.Batch.Len() == 0 {
		c.Release()
		return err
	}
	return request.Write(ctx, kv.backend, kv.env, ref, change, c)
}

func (kv *KV) latch(ctx context.Context, ref region.Ref, c *command) (err error) {
	keys, free := c.stored(), false
	if c.guard, free = kv.latches.TryAcquire(keys...); free {
		return nil
	}
	// On a store that has lost leadership, a write may hold the latches for a long time,
	// until its outcome is known.
	if err := kv.refusal(ctx, ref); err != nil {
		return err
	}
	c.guard, err = kv.latches.Acquire(ctx, keys...)
	return err
}

func (c *command) stored() [][]byte {
	keys := make([][]byte, len(c.keys))
	for i := range c.keys {
		keys[i] = c.keys[i].Stored
	}
	return keys
}

// Release lets the readers and the writers go on that wait for the command.
func (c *command) Release() {
	c.endFlight()
	c.guard.Release()
}

func (c *command) endFlight() {
	if c.flight != nil {
		c.flight.end()
		c.flight = nil
	}
}

// refusal returns the backend's error if it cannot serve the region.
func (kv *KV) refusal(ctx context.Context, ref region.Ref) error {
	view, err := kv.backend.Snapshot(ctx, ref, backend.Read{})
	if err == nil {
		view.Close()
	}
	return err
}

func (kv *KV) decide(ctx context.Context, ref region.Ref, c *command) (*backend.Write, error) {
	d, err := kv.newDraft(ctx, ref, c.keys[0].Stored, c.keys[len(c.keys)-1].Stored)
	if err != nil {
		return nil, err
	}
	defer d.close()
	if err := d.add(c); err != nil {
		return nil, err
	}
	return d.write(), nil
}

// newDraft returns a draft for keys from first to last. REQUIRES: the keys are latched.
func (kv *KV) newDraft(ctx context.Context, ref region.Ref, first, last []byte) (*draft, error) {
	var locks memlock.View
	view, err := kv.backend.Snapshot(ctx, ref, backend.Read{Fresh: func() { locks = kv.locks.View() }})
	if err != nil {
		return nil, err
	}
	r := mvcc.NewReader(view, first, last)
	r.Unlocked, r.Floor = unlocked(locks), view.Floor()
	return &draft{view: view, reader: r}, nil
}

// add lets a command decide.
func (d *draft) add(c *command) error {
	for _, k := range c.keys {
		if err := inRegion(d.view, k); err != nil {
			return err
		}
	}
	return c.decide(d)
}

func (d *draft) write() *backend.Write {
	return &backend.Write{Batch: d.writes.Batch, Floor: d.writes.Floor, Term: d.view.Term(), Needed: !d.writes.Adds}
}

func (d *draft) close() {
	_ = d.reader.Close() // the reads have reported their errors
	d.view.Close()
}

// unlocked returns a test for keys that certainly have no lock. No other request changes
// the lock of a latched key, so the in-memory locks agree with the later engine view.
func unlocked(locks memlock.View) func(key []byte) bool {
	return func(key []byte) bool {
		_, held := locks.Get(key)
		return !held && locks.Complete(key, mvcc.After(key))
	}
}

func inRegion(view backend.Snapshot, k percolator.Key) error {
	if r := view.Region(); !region.Contains(r, k.Stored) {
		return &region.KeyNotInRegion{Key: k.User, Region: r}
	}
	return nil
}
