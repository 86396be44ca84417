package catalog

import (
	"context"
	"math"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// followPause is the least time between two reads of a Follower.
const followPause = 200 * time.Millisecond

// Follower holds the stored catalog on a member that need not lead. The zero value knows none.
type Follower struct {
	index atomic.Pointer[keyspace.Index]
}

// Index returns the catalog that was read last, or ErrUnknown.
func (f *Follower) Index() (*keyspace.Index, error) {
	if x := f.index.Load(); x != nil {
		return x, nil
	}
	return nil, ErrUnknown
}

// AssumeEmpty serves the empty catalog until the first read, which needs a majority of the members.
// It is for a member whose data directory shows that keyspaces were never used.
func (f *Follower) AssumeEmpty() { f.index.Store(keyspace.NewIndex(new(keyspace.Catalog))) }

// Run reads each change until ctx ends. It logs nothing: the member reports the failures of etcd,
// and the leader a damaged catalog.
func (f *Follower) Run(ctx context.Context, kv storage.KV) {
	for ctx.Err() == nil {
		if r, err := read(ctx, kv); err == nil && r.origin == offered {
			f.index.Store(duringAdoption(ctx, kv, r))
		} else if err == nil {
			f.index.Store(r.index)
			_, _ = kv.AwaitChange(ctx, headPath, r.version) // the next read shows whether it has changed
		}
		_ = env.Real().Sleep(ctx, followPause)
	}
}

// duringAdoption returns what the leader serves until it has adopted a catalog, or nil.
func duringAdoption(ctx context.Context, kv storage.KV, r *record) *keyspace.Index {
	stores, err := kv.Range(ctx, storage.StorePath(0), storage.StorePath(math.MaxUint64), 1)
	if err != nil {
		return nil
	}
	var level uint64
	item, err := kv.Get(ctx, storage.LevelPath)
	if item != nil {
		level, err = storage.DecodeNumber(item)
	}
	if err != nil {
		return nil
	}
	x, _ := r.visible(len(stores) > 0, level)
	return x
}
