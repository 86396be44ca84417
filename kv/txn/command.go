package txn

import (
	"bytes"
	"cmp"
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

	appends bool // it belongs to an Appender

	guard  *latch.Guard
	flight *flight // nil unless the store has calculated a commit time or a reset time

	Outcome
}

// Outcome is the answer to a prewrite or a commit.
type Outcome struct {
	Commit uint64 // as KV.Prewrite and KV.Commit return it
	Err    error
}

// commands have different keys of one region.
type commands []*command

// draft is the view that a command decides from, and the rows that it wants to write.
type draft struct {
	view   backend.Snapshot
	reader *mvcc.Reader
	writes mvcc.Writes
	reset  uint64 // the reset time to record, or 0

	recent  *recent
	writers *writers
	settled uint64 // what the settler has returned, if a prewrite has asked
}

// step decides how some keys change. It reads from r and adds rows to w. After an error
// nothing is written.
type step func(r *mvcc.Reader, w *mvcc.Writes) error

// change executes a step as a command.
// REQUIRES: keys is sorted.
func (kv *KV) change(ctx context.Context, ref region.Ref, keys []percolator.Key, decide step) error {
	return kv.execute(ctx, ref, &command{keys: keys, decide: func(d *draft) error { return decide(d.reader, &d.writes) }})
}

// execute latches the keys of a command and runs it. Without keys it only checks the region.
func (kv *KV) execute(ctx context.Context, ref region.Ref, c *command) error {
	if len(c.keys) == 0 {
		return kv.refusal(ctx, ref)
	}
	if err := kv.latch(ctx, ref, c); err != nil {
		return err
	}
	kv.run(ctx, ref, commands{c})
	return c.Err
}

// run lets commands decide from one view, and writes their rows at once, in the term of that
// view. A command keeps its latches until the outcome of its write is known.
// REQUIRES: the commands hold their latches, and are in the order of their first keys.
func (kv *KV) run(ctx context.Context, ref region.Ref, all commands) {
	if change, writing := kv.decide(ctx, ref, all); len(writing) > 0 {
		writing.fail(request.Write(ctx, kv.backend, kv.env, ref, change, writing))
	}
}

// decide is the first half of run. It returns the write and the commands that have rows in it. The
// other commands have ended.
func (kv *KV) decide(ctx context.Context, ref region.Ref, all commands) (_ *backend.Write, writing commands) {
	d, err := kv.newDraft(ctx, ref, all)
	if err != nil {
		all.Release()
		all.fail(err)
		return nil, nil
	}

	writing = make(commands, 0, len(all))
	for _, c := range all {
		if !d.add(c) {
			c.release()
			continue
		}

		writing = append(writing, c)
		if !c.appends {
			kv.appenders.noteWrite(ref.Region, c.keys)
		}
	}
	return d.finish(), writing
}

func (kv *KV) latch(ctx context.Context, ref region.Ref, c *command) (err error) {
	if kv.tryLatch(c) {
		return nil
	}
	// On a store that has lost leadership, a write may hold the latches for a long time,
	// until its outcome is known.
	if err := kv.refusal(ctx, ref); err != nil {
		return err
	}
	c.guard, err = kv.latches.Acquire(ctx, c.stored()...)
	return err
}

// tryLatch reports whether the command has got its latches without waiting.
func (kv *KV) tryLatch(c *command) (free bool) {
	c.guard, free = kv.latches.TryAcquire(c.stored()...)
	return free
}

func (c *command) stored() [][]byte {
	keys := make([][]byte, len(c.keys))
	for i := range c.keys {
		keys[i] = c.keys[i].Stored
	}
	return keys
}

func (all commands) fail(err error) {
	for _, c := range all {
		c.Err = err
	}
}

// Release implements request.Guard.
func (all commands) Release() {
	for _, c := range all {
		c.release()
	}
}

// release lets the readers and the writers go on that wait for the command.
func (c *command) release() {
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

// newDraft returns an empty draft for the keys of some commands.
func (kv *KV) newDraft(ctx context.Context, ref region.Ref, all commands) (*draft, error) {
	var locks memlock.View
	view, err := kv.backend.Snapshot(ctx, ref, backend.Read{Fresh: func() { locks = kv.locks.View() }, ForWrite: true})
	if err != nil {
		return nil, err
	}
	var last []byte
	for _, c := range all {
		if k := c.keys[len(c.keys)-1].Stored; bytes.Compare(k, last) > 0 {
			last = k
		}
	}
	r := mvcc.NewReader(view, all[0].keys[0].Stored, last)
	// No other request changes the lock of a latched key, so memory agrees with the later view.
	r.LockRow, r.Floor = locks.Row, view.Floor()
	return &draft{view: view, reader: r, writes: mvcc.Writes{KeepsHead: kv.keepsHead}, recent: &kv.recent, writers: &kv.writers}, nil
}

// add lets a command decide, and reports whether it has added rows.
func (d *draft) add(c *command) bool {
	before := d.writes.Len()
	d.writes.Newest, d.writes.Writer = 0, 0
	c.Err = cmp.Or(inRegion(d.view, c.keys[0]), inRegion(d.view, c.keys[len(c.keys)-1]))
	if c.Err == nil {
		c.Err = c.decide(d)
	}
	if c.Err != nil {
		d.writes.Truncate(before)
	}
	if d.writes.Newest != 0 {
		for _, k := range c.keys {
			d.recent.note(k.Stored, d.writes.Newest)
		}
	}
	if d.writes.Writer != 0 { // a command commits at most one transaction
		d.writers.note(d.writes.Writer)
	}
	return d.writes.Len() > before
}

// finish closes the view and returns the write.
func (d *draft) finish() *backend.Write {
	defer d.view.Close()
	_ = d.reader.Close() // the reads have reported their errors
	return &backend.Write{Batch: d.writes.Batch, Floor: d.writes.Floor, ResetTime: d.reset, Term: d.view.Term(), Needed: !d.writes.Adds}
}

func inRegion(view backend.Snapshot, k percolator.Key) error {
	if r := view.Region(); !region.Contains(r, k.Stored) {
		return &region.KeyNotInRegion{Key: k.User, Region: r}
	}
	return nil
}
