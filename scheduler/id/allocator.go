package id

import (
	"context"
	"math"
	"sync"
	"sync/atomic"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/scheduler/storage"
)

// block is how many ids one durable write covers.
const block = 1000

// Errors returned by Alloc.
var (
	ErrNoCount   = errors.New("id: count is 0")
	ErrExhausted = errors.New("id: no ids left")
)

// Allocator allocates ids for one term.
type Allocator struct {
	last atomic.Uint64 // the last id that may have been allocated

	mu    sync.Mutex     // serializes allocations; held during their writes
	bound *storage.Bound // the last id of the durable block
}

// New returns an Allocator that starts after every id of earlier terms. kv must be guarded
// by the term's leader key.
func New(ctx context.Context, kv storage.KV) (*Allocator, error) {
	bound, err := storage.OpenBound(ctx, kv, storage.IDPath)
	if err != nil {
		return nil, err
	}
	a := &Allocator{bound: bound}
	a.last.Store(bound.Value())
	return a, nil
}

// Alloc allocates count consecutive ids and returns the first.
func (a *Allocator) Alloc(ctx context.Context, count uint32) (uint64, error) {
	if count == 0 {
		return 0, ErrNoCount
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.last.Load() >= math.MaxUint64-block-uint64(count) {
		return 0, ErrExhausted
	}
	first, last := a.last.Load()+1, a.last.Load()+uint64(count)
	if last > a.bound.Value() {
		if err := a.bound.Raise(ctx, max(last, a.bound.Value()+block)); err != nil {
			return 0, errors.Wrap(err, "id: extend block")
		}
	}
	a.last.Store(last)
	return first, nil
}

// Skip makes all ids up to last count as allocated, in this term and in later ones.
func (a *Allocator) Skip(ctx context.Context, last uint64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := a.bound.Raise(ctx, last); err != nil {
		return errors.Wrap(err, "id: skip ids in use")
	}
	a.last.Store(max(last, a.last.Load()))
	return nil
}

// Issued reports whether an id may have been allocated by this or an earlier term. It does
// not wait for a write.
func (a *Allocator) Issued(id uint64) bool { return id != 0 && id <= a.last.Load() }
