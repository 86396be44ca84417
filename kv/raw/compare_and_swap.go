package raw

import (
	"bytes"
	"context"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Swap is a conditional write of one key.
type Swap struct {
	CF              string
	Key, Value      []byte
	TTL             uint64
	Delete          bool   // removes the key instead of writing the value
	Previous        []byte // the expected value
	PreviousMissing bool   // the key must not exist; Previous is ignored
}

// Swapped is the result of a compare-and-swap.
type Swapped struct {
	Done            bool
	Previous        []byte // the value found, whether or not it was swapped
	PreviousMissing bool
}

// CompareAndSwap writes the value, or removes the key, if the key has the expected value.
//
// It checks the region before waiting for the latch. On a store that has lost leadership,
// a write may hold the latch for a long time, until its outcome is known.
func (kv *KV) CompareAndSwap(ctx context.Context, ref region.Ref, s Swap) (Swapped, error) {
	entry := []Entry{{Key: s.Key, Value: s.Value, TTL: s.TTL}}
	if err := checkEntries(kv.limits, entry); err != nil {
		return Swapped{}, err
	}
	if err := kv.checkRegion(ctx, ref); err != nil {
		return Swapped{}, err
	}

	guard, err := kv.latches.Acquire(ctx, s.Key)
	if err != nil {
		return Swapped{}, err
	}
	found, term, err := kv.compare(ctx, ref, s)
	if err != nil || !found.Done || s.Delete && found.PreviousMissing {
		guard.Release()
		return found, err
	}
	change := &backend.Write{Term: term}
	if s.Delete {
		change.Batch.Delete(engine.Raw, kv.stored(s.Key))
	} else {
		change.Batch.Put(engine.Raw, kv.stored(s.Key), encodeValue(new(request.Slab), s.Value, clockAt(kv.date.Now()).expiry(s.TTL)))
	}
	if err := request.Write(ctx, kv.backend, kv.env, ref, change, guard); err != nil {
		return Swapped{}, err
	}
	return found, nil
}

// compare reads the key under the latch. Done reports whether the condition holds in term.
func (kv *KV) compare(ctx context.Context, ref region.Ref, s Swap) (found Swapped, term uint64, err error) {
	view, err := kv.View(ctx, ref)
	if err != nil {
		return Swapped{}, 0, err
	}
	defer view.Close()
	value, exists, err := view.Get(s.CF, s.Key)
	if err != nil {
		return Swapped{}, 0, err
	}
	found = Swapped{Previous: value, PreviousMissing: !exists}
	if exists {
		found.Done = !s.PreviousMissing && bytes.Equal(value, s.Previous)
	} else {
		found.Done = s.PreviousMissing
	}
	return found, view.snapshot.Term(), nil
}
