package serve

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/internal/errcode"
)

// demoStores kills and restarts the demo's stores for its console.
type demoStores struct {
	mu      sync.Mutex
	cluster *embedded.Cluster // nil until the demonstration is over
	ids     []uint64          // in the order of the cluster's stores
}

// control hands the stores of a cluster, which must all be running, over to the console.
func (d *demoStores) control(cluster *embedded.Cluster) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.cluster = cluster
	for _, s := range cluster.Stores() {
		d.ids = append(d.ids, s.StoreID())
	}
}

func (d *demoStores) Kill(ctx context.Context, id uint64) error {
	return d.change(ctx, id, func(ctx context.Context, i int) error {
		if d.cluster.Store(i) == nil {
			return errcode.New(errcode.FailedPrecondition, fmt.Sprintf("store %d is not running", id))
		}
		return d.cluster.KillStore(ctx, i)
	})
}

func (d *demoStores) Restart(ctx context.Context, id uint64) error {
	return d.change(ctx, id, func(ctx context.Context, i int) error {
		if d.cluster.Store(i) != nil {
			return errcode.New(errcode.FailedPrecondition, fmt.Sprintf("store %d is already running", id))
		}
		return d.cluster.StartStore(ctx, i)
	})
}

// change calls do with the index of a store. It continues if the page is closed, so that no store
// is left half stopped.
func (d *demoStores) change(ctx context.Context, id uint64, do func(ctx context.Context, i int) error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.Index(d.ids, id)
	switch {
	case d.cluster == nil:
		return errcode.New(errcode.Unavailable, "the demo is still starting: try again in a moment")
	case i < 0:
		return errcode.New(errcode.NotFound, fmt.Sprintf("store %d is not one of the demo's stores", id))
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), readyTimeout)
	defer cancel()
	return do(ctx, i)
}
