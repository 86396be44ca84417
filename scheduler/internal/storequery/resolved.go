package storequery

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
)

// resolvedFor is how long callers share the stores' answers. Every client-go with an HTTP client for
// PD asks every two seconds.
const resolvedFor = 250 * time.Millisecond

// firstTimePatience is how long callers wait for the cluster's first time. It is granted once and
// not to each call, or a region without a quorum would delay every caller for the whole outage.
const firstTimePatience = 10 * time.Second

// Resolved asks the stores for their resolved times. The zero value is ready for use.
type Resolved struct {
	mu    sync.Mutex // held while the stores are asked
	last  ResolvedTimes
	asked time.Time

	pending      bool      // the cluster has no time yet, but its stores may only be slow
	pendingSince time.Time // when pending was first set
}

// ResolvedTimes holds times at or before which no version will appear any more. 0 means unknown.
type ResolvedTimes struct {
	// Cluster never goes back, because what was resolved stays so.
	Cluster uint64

	// Stores has the stores with replicas. It must not be changed. A store may gain a replica with an
	// older time, so its time can go back, but not below Cluster.
	Stores map[uint64]uint64
}

// Get returns recent times. A store that does not answer, or has no closed times, holds the
// cluster's time, unless hasReplicas says that it has none.
//
// Stores close times only on demand, and an election or a heavy load can delay the first one beyond
// a single call. There is no earlier time to return then, so Get asks again.
func (r *Resolved) Get(ctx context.Context, pool *storecall.Pool, cluster uint64, hasReplicas func(store uint64) bool) ResolvedTimes {
	for {
		r.mu.Lock()
		if time.Since(r.asked) >= resolvedFor {
			r.refresh(ctx, pool, cluster, hasReplicas)
		}
		times := r.last
		retry := r.pending && time.Since(r.pendingSince) < firstTimePatience
		r.mu.Unlock()

		if !retry || env.Real().Sleep(ctx, resolvedFor) != nil {
			return times
		}
	}
}

// refresh asks every store once.
// REQUIRES: mu is held.
func (r *Resolved) refresh(ctx context.Context, pool *storecall.Pool, cluster uint64, hasReplicas func(store uint64) bool) {
	ctx = context.WithoutCancel(ctx) // other callers share the result
	results := storecall.All(ctx, pool, patience, func(ctx context.Context, store uint64, conn storecall.Conn) (*closedpb.ResolvedResponse, error) {
		req := &closedpb.ResolvedRequest{Target: &closedpb.Target{ClusterId: cluster, StoreId: store}}
		return closedpb.NewClosedTimeClient(conn).GetResolved(ctx, req)
	})
	r.last, r.asked = r.last.after(results, hasReplicas), time.Now()

	// Waiting does not help if a store is down or has no closed times.
	failed := slices.ContainsFunc(results, func(s storecall.Result[*closedpb.ResolvedResponse]) bool {
		return s.Err != nil && status.Code(s.Err) != codes.DeadlineExceeded && hasReplicas(s.Store)
	})
	r.pending = r.last.Cluster == 0 && len(r.last.Stores) > 0 && !failed
	if r.pending && r.pendingSince.IsZero() {
		r.pendingSince = r.asked
	}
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
