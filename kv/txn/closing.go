package txn

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/kv/closedtime"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Closed returns the store's keeper of closed times, which other stores call. It is nil without
// Options.Closed.
func (kv *KV) Closed() *closedtime.Keeper { return kv.closed }

// SafeTime returns the time up to which every replica of this store serves stale reads of the user
// keys in [lower, upper); an empty upper is the end. It returns 0 if the store has no such replica.
func (kv *KV) SafeTime(lower, upper []byte) uint64 {
	if kv.closed == nil {
		return 0
	}
	closed, _ := kv.closed.Oldest(encodeBound(lower), encodeBound(upper))
	return closed
}

// ResolvedTime returns a time at or before which no version will appear in this store's replicas any
// more, or 0 if none is known. found is false if the store has no replicas.
//
// It reads the closed time first. A transaction that commits by then has its version or its lock
// here, and commits after its start.
func (kv *KV) ResolvedTime() (resolved uint64, found bool) {
	if kv.closed == nil {
		return 0, true
	}
	resolved, found = kv.closed.Oldest(nil, nil)
	locks := kv.locks.View()
	if !locks.Complete(nil, nil) {
		return 0, found
	}
	if start, locked := locks.Oldest(nil, nil); locked {
		resolved = min(resolved, start)
	}
	return resolved, found
}

// commits implements closedtime.Commits: it does for the reads of other stores what View does for
// those of this one.
type commits struct{ kv *KV }

func (c commits) Close(ctx context.Context, patience time.Duration) (at uint64, late map[uint64]bool, err error) {
	kv := c.kv
	if at, err = kv.times.now(ctx); err != nil {
		return 0, nil, err
	}
	kv.maxTS.store.RaiseRead(at)
	flights := kv.flights.upTo(at)
	if len(flights) == 0 {
		return at, nil, nil
	}
	ctx, cancel := env.WithTimeout(ctx, kv.env, patience)
	defer cancel()
	late = map[uint64]bool{}
	for _, f := range flights {
		// Without a quorum a flight lasts for seconds, so only one round waits for it.
		if f.overdue = f.overdue || f.wait(ctx) != nil; f.overdue {
			late[f.region] = true
		}
	}
	return at, late, nil
}

func (c commits) Clear(q *closedpb.Question) bool {
	kv, at := c.kv, q.GetTime()
	if !kv.times.plausible(at) {
		return false
	}
	if at != percolator.Newest && !kv.maxTS.tryRaise(q.GetRegionId(), q.GetVersion(), at) {
		return false
	}
	return len(kv.flights.ofRange(q.GetRegionId(), q.GetLower(), q.GetUpper(), at)) == 0
}

func (c commits) Confirm(ctx context.Context, q *closedpb.Question) error {
	ref := region.Ref{Region: q.GetRegionId(), Epoch: region.Epoch{Version: q.GetVersion()}}
	v, err := c.kv.viewOfRange(ctx, ref, q.GetTime(), q.GetLower(), q.GetUpper())
	if err == nil {
		v.Close()
	}
	return err
}
