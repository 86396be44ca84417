package node

import (
	"context"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/scheduler/client"
)

// errDrained ends a store that was removed after its replicas had moved. It is no failure.
var errDrained = errors.New("the store is drained")

// lostAfter is how long a store must have been silent before it can be declared lost.
const lostAfter = 20 * time.Second

// onRemoved ends a store whose heartbeat the scheduler has rejected, because the store is removed.
// A drained store may still hold replicas that their regions have removed.
func (r *reporter) onRemoved(ctx context.Context, stats *pdpb.StoreStats) {
	if stats.RegionCount == 0 || !r.mayBeLost(ctx, stats.StoreId) {
		r.fail(errDrained)
		return
	}
	// The store was declared lost while it was cut off, and its regions run without it. It must not
	// serve clients that still reach it.
	r.fail(&Removed{Store: stats.StoreId})
}

// mayBeLost reports whether a removed store was declared lost, or the scheduler cannot be asked.
func (r *reporter) mayBeLost(ctx context.Context, store uint64) bool {
	s, err := r.scheduler.GetStore(ctx, store)
	if errors.As(err, new(*client.StoreNotFound)) { // only its id is left after remove-tombstone
		last := r.accepted.Load()
		return last == nil || time.Since(*last) >= lostAfter
	}
	return err != nil || s.PhysicallyDestroyed
}

// end passes the reason why the store must end to Drained or to Done.
func (n *Node) end(err error) {
	if !errors.Is(err, errDrained) {
		n.fail(err)
		return
	}
	n.leaving.Do(func() {
		n.log.Info("store is drained and removed from its cluster; its data directory can be deleted")
		close(n.left)
	})
}

// Drained is closed when the store's replicas have moved away and the cluster has removed it. The
// program should then call Close.
func (n *Node) Drained() <-chan struct{} { return n.left }
