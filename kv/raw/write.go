package raw

import (
	"cmp"
	"context"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Entry is one key to write.
type Entry struct {
	Key, Value []byte
	TTL        uint64 // seconds; 0 means no expiry
	Expiry     uint64 // a Unix time, which may have passed; if not 0, it takes the place of TTL
	Delete     bool   // then only Key matters
}

// Write is a set of changes that become visible together. Of several entries
// for one key the last wins.
type Write struct {
	CF      string
	Entries []Entry
	Atomic  bool // takes latches, to exclude compare-and-swap on the same keys
}

// Write applies all entries atomically.
func (kv *KV) Write(ctx context.Context, ref region.Ref, w Write) error {
	if err := checkFamily(w.CF); err != nil {
		return err
	}
	if err := checkEntries(kv.limits, w.Entries); err != nil {
		return err
	}
	if len(w.Entries) == 0 { // nothing to write, but still check the region
		view, err := kv.View(ctx, ref)
		if err == nil {
			view.Close()
		}
		return err
	}
	change, now, memory := new(backend.Write), clockAt(kv.date.Now()), new(request.Slab)
	for i := range w.Entries {
		kv.stage(&change.Batch, memory, &w.Entries[i], now)
	}
	if w.Atomic {
		return kv.writeLatched(ctx, ref, change, w.Entries)
	}
	return request.Write(ctx, kv.backend, kv.env, ref, change, nil)
}

// Joined combines independent single-key writes to one region, because one larger write is
// cheaper. Create it with Join.
type Joined struct {
	kv     *KV
	change backend.Write
	memory request.Slab
	now    clock
}

// Join begins an empty set.
func (kv *KV) Join() *Joined { return &Joined{kv: kv, now: clockAt(kv.date.Now())} }

// Add validates a write and adds it to the set. After an error the set is unchanged.
func (j *Joined) Add(cf string, e Entry) error {
	if err := checkFamily(cf); err != nil {
		return err
	}
	if err := checkEntry(j.kv.limits, &e); err != nil {
		return err
	}
	j.kv.stage(&j.change.Batch, &j.memory, &e, j.now)
	return nil
}

// Bytes returns the size of the set so far.
func (j *Joined) Bytes() int { return j.change.Batch.Bytes() }

// Commit writes the set. Its error applies to every write in it, except for region.KeyNotInRegion
// and region.EntryTooLarge: then nothing was written, and each write may be retried separately.
func (j *Joined) Commit(ctx context.Context, ref region.Ref) error {
	if j.change.Batch.Len() == 0 {
		return nil
	}
	return request.Write(ctx, j.kv.backend, j.kv.env, ref, &j.change, nil)
}

// Submit is Commit without the wait: done receives the outcome, on any goroutine, and must not
// block. If ctx has ended before the call, nothing is written; afterwards it has no effect.
func (j *Joined) Submit(ctx context.Context, ref region.Ref, done func(error)) {
	if err := ctx.Err(); err != nil || j.change.Batch.Len() == 0 {
		done(err)
		return
	}
	j.change.Trace = phase.From(ctx)
	j.kv.backend.Submit(ref, &j.change, done)
}

func (kv *KV) stage(b *engine.Batch, memory *request.Slab, e *Entry, now clock) {
	if key := kv.stored(e.Key); e.Delete {
		b.Delete(engine.Raw, key)
	} else {
		b.Put(engine.Raw, key, encodeValue(memory, e.Value, cmp.Or(min(e.Expiry, now.expiry(MaxTTL)), now.expiry(e.TTL))))
	}
}

func (kv *KV) writeLatched(ctx context.Context, ref region.Ref, change *backend.Write, entries []Entry) error {
	keys := make([][]byte, len(entries))
	for i := range entries {
		keys[i] = entries[i].Key
	}
	guard, err := kv.latches.Acquire(ctx, keys...)
	if err != nil {
		return err
	}
	return request.Write(ctx, kv.backend, kv.env, ref, change, guard)
}
