package raw

import (
	"cmp"
	"context"
	"errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/phase"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/latch"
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
}

// Write applies all entries atomically.
func (kv *KV) Write(ctx context.Context, ref region.Ref, w Write) error {
	if err := checkFamily(w.CF); err != nil {
		return err
	}
	if err := checkEntries(kv.limits, w.Entries); err != nil {
		return err
	}
	if len(w.Entries) == 0 {
		return kv.checkRegion(ctx, ref)
	}

	keys := make([][]byte, len(w.Entries))
	change, now, memory := new(backend.Write), clockAt(kv.date.Now()), new(request.Slab)
	for i := range w.Entries {
		keys[i] = w.Entries[i].Key
		kv.stage(&change.Batch, memory, &w.Entries[i], now)
	}

	guard, err := kv.share(ctx, ref, keys)
	if err != nil {
		return err
	}
	return request.Write(ctx, kv.backend, kv.env, ref, change, guard)
}

// share takes the latches of a plain write. It checks the region before it waits, for the same reason
// as CompareAndSwap.
func (kv *KV) share(ctx context.Context, ref region.Ref, keys [][]byte) (*latch.Guard, error) {
	if guard, ok := kv.latches.TryShare(keys...); ok {
		return guard, nil
	}
	if err := kv.checkRegion(ctx, ref); err != nil {
		return nil, err
	}
	return kv.latches.Share(ctx, keys...)
}

// checkRegion fails unless this store serves the region.
func (kv *KV) checkRegion(ctx context.Context, ref region.Ref) error {
	view, err := kv.View(ctx, ref)
	if err == nil {
		view.Close()
	}
	return err
}

// ErrMustWait means that a compare-and-swap or a range deletion has one of the keys of a [Joined].
// Nothing was written. [KV.Write] waits for such a key.
var ErrMustWait = errors.New("another command has the latch of a key")

// Joined combines independent single-key writes to one region, because one larger write is
// cheaper. Create it with Join.
type Joined struct {
	kv     *KV
	change backend.Write
	keys   [][]byte // as clients send them
	memory request.Slab
	now    clock
}

// Join begins an empty set.
func (kv *KV) Join() *Joined { return &Joined{kv: kv, now: clockAt(kv.date.Now())} }

// Add validates a write and adds it to the set. After an error the set is unchanged. The
// entry's key must not change before Submit has returned.
func (j *Joined) Add(cf string, e Entry) error {
	if err := checkFamily(cf); err != nil {
		return err
	}
	if err := checkEntry(j.kv.limits, &e); err != nil {
		return err
	}
	j.kv.stage(&j.change.Batch, &j.memory, &e, j.now)
	j.keys = append(j.keys, e.Key)
	return nil
}

// Bytes returns the size of the set so far.
func (j *Joined) Bytes() int { return j.change.Batch.Bytes() }

// Submit writes the set without waiting: done receives the outcome, on any goroutine, and must not
// block. If ctx has ended before the call, nothing is written; afterwards it has no effect.
//
// An error applies to every write in the set, except for ErrMustWait, region.KeyNotInRegion and
// region.EntryTooLarge: then nothing was written, and each write may be retried separately.
func (j *Joined) Submit(ctx context.Context, ref region.Ref, done func(error)) {
	if err := ctx.Err(); err != nil || j.change.Batch.Len() == 0 {
		done(err)
		return
	}
	guard, ok := j.kv.latches.TryShare(j.keys...)
	if !ok {
		done(ErrMustWait)
		return
	}

	j.change.Trace = phase.From(ctx)
	j.kv.backend.Submit(ref, &j.change, func(err error) {
		guard.Release()
		done(err)
	})
}

func (kv *KV) stage(b *engine.Batch, memory *request.Slab, e *Entry, now clock) {
	if key := kv.stored(e.Key); e.Delete {
		b.Delete(engine.Raw, key)
	} else {
		b.Put(engine.Raw, key, encodeValue(memory, e.Value, cmp.Or(min(e.Expiry, now.expiry(MaxTTL)), now.expiry(e.TTL))))
	}
}
