package storequery

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/closedpb"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
)

// resolvedFor is how long callers share the stores' answers. Every client-go with an HTTP client for
// PD asks every two seconds.
const resolvedFor = 250 * time.Millisecond

// Resolved asks the stores for their resolved times. The zero value is ready for use.
type Resolved struct {
	mu    sync.Mutex // held while the stores are asked
	last  ResolvedTimes
	asked time.Time
}

// ResolvedTimes holds times at or before which no version will appear any more. 0 means unknown.
type ResolvedTimes struct {
	// Cluster never goes back, because what was resolved stays so.
	Cluster uint64

	// Stores has the stores with replicas. It must not be changed. A store may gain a replica with an
	// older time, so its time can go back, but not below Cluster.
	Stores map[uint64]uint64
}

// Get returns recent times. A store that does not answer, or runs an older release, holds the
// cluster's time, unless hasReplicas says that it has none.
func (r *Resolved) Get(ctx context.Context, pool *storecall.Pool, cluster uint64, hasReplicas func(store uint64) bool) ResolvedTimes {
	r.mu.Lock()
	defer r.mu.Unlock()
	if time.Since(r.asked) < resolvedFor {
		return r.last
	}
	ctx = context.WithoutCancel(ctx) // other callers share the result
	results := storecall.All(ctx, pool, patience, func(ctx context.Context, store uint64, conn storecall.Conn) (*closedpb.ResolvedResponse, error) {
		req := &closedpb.ResolvedRequest{Target: &closedpb.Target{ClusterId: cluster, StoreId: store}}
		return closedpb.NewClosedTimeClient(conn).GetResolved(ctx, req)
	})
	r.last, r.asked = r.last.after(results, hasReplicas), time.Now()
	return r.last
}

// after returns the times that follow from the stores' answers.
func (t ResolvedTimes) after(results []storecall.Result[*closedpb.ResolvedResponse], hasReplicas func(uint64) bool) ResolvedTimes {
	next, all := ResolvedTimes{Stores: map[uint64]uint64{}}, make([]uint64, len(results))
	for i, r := range results {
		if all[i] = r.Store; r.Err == nil && !r.Value.Empty {
			next.Stores[r.Store] = r.Value.Time
		} else if r.Err != nil && hasReplicas(r.Store) {
			next.Stores[r.Store] = 0
		}
	}
	next.Cluster = max(t.Cluster, next.Oldest(all))
	for store, at := range next.Stores {
		next.Stores[store] = max(at, next.Cluster)
	}
	return next
}

// Oldest returns the smallest time of those of the stores that have replicas, or 0 if none has.
func (t ResolvedTimes) Oldest(stores []uint64) (oldest uint64) {
	first := true
	for _, store := range stores {
		if at, found := t.Stores[store]; found && (first || at < oldest) {
			oldest, first = at, false
		}
	}
	return oldest
}
