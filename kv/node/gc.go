package node

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/internal/complaint"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/gc"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// GCConfig holds a store's settings of garbage collection. The scheduler decides what is garbage.
type GCConfig struct {
	// Rate is how many rows the store deletes per second in the regions that it leads. Reading ten
	// rows counts as deleting one. The rate grows up to 16 times while garbage accumulates faster
	// than it is deleted. 0 means no limit.
	Rate int `toml:"rows-per-sec"`
	// Poll is how often the store asks the scheduler for the GC safe point, looks for expired raw
	// values, and retries regions that failed.
	Poll quantity.Duration `toml:"poll-interval"`
}

func defaultGC() GCConfig {
	return GCConfig{Rate: gc.DefaultRate, Poll: quantity.Duration(gc.DefaultPoll)}
}

func (c *GCConfig) check(bad *complaint.List) {
	const mostRate, leastPoll = 10_000_000, 10 * time.Millisecond
	bad.When(c.Rate < 0 || c.Rate > mostRate, "gc.rows-per-sec", "%d is not between 0 (no limit) and %d", c.Rate, mostRate)
	bad.When(time.Duration(c.Poll) < leastPoll, "gc.poll-interval", "%v is shorter than %v", time.Duration(c.Poll), leastPoll)
}

// collect runs garbage collection until the store ends.
func (n *Node) collect() {
	gc.New(gc.Options{
		Env: n.host.Clock,
		Sweepers: []gc.Sweeper{
			n.oldVersions(),
			n.expiredValues(),
		},
		Regions: n.replicas,
		Rate:    func() int { return n.settings.inForce().GC.Rate },
		Poll:    time.Duration(n.config.GC.Poll),
		Logger:  n.log,
		Metrics: n.registry,
	}).Run(n.ctx)
}

// oldVersions is the gc.Sweeper of old versions, with the collect points of keyspaces.
type oldVersions struct {
	gc.Versions
	node   *Node
	points map[region.Ref]uint64
}

func (n *Node) oldVersions() *oldVersions {
	v := &oldVersions{node: n}
	v.Versions = gc.Versions{KV: n.txn, Engine: n.engine, CollectPoint: v.poll, Timestamp: n.timestamp}
	return v
}

// poll returns the time up to which versions may be deleted in all regions; 0 in a cluster without
// any. It also renews the points of single regions.
func (v *oldVersions) poll(ctx context.Context) (uint64, error) {
	n := v.node
	if !n.kind.Transactional() {
		return 0, nil
	}
	point, keyspaces, err := n.client.CollectPoints(ctx)
	if err != nil {
		return 0, err
	}

	v.points = make(map[region.Ref]uint64)
	if catalog := n.catalog.Index(); catalog != nil && len(keyspaces) > 0 {
		for r := range n.store.Led() {
			// A region that crosses a bound also has keys of a neighbour, and only one floor.
			place, within := catalog.OfRegion(r.StartKey, r.EndKey)
			if within && place.Keyspace != nil && place.Mode != keyspace.Raw {
				v.points[region.Ref{Region: r.Id, Epoch: region.EpochOf(r)}] = keyspaces[place.Keyspace.ID]
			}
		}
	}
	return point, nil
}

// latestCollectPoint implements feed.Options.CollectPoint.
func (n *Node) latestCollectPoint(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, collectPointTimeout)
	defer cancel()

	latest, keyspaces, err := n.client.CollectPoints(ctx)
	for _, point := range keyspaces {
		latest = max(latest, point)
	}
	return latest, err
}

// collectPointTimeout ends a watch that waits for the scheduler, before its client finds it silent.
const collectPointTimeout = 2500 * time.Millisecond

// RegionPoints gives the collector the points of the regions in keyspaces.
func (v *oldVersions) RegionPoints() map[region.Ref]uint64 { return v.points }

// replicas lists the store's regions for the collector.
func (n *Node) replicas() []gc.Region {
	all := n.store.Status().Regions
	regions := make([]gc.Region, len(all))
	for i, r := range all {
		regions[i] = gc.Region{Ref: region.Ref{Region: r.ID, Epoch: r.Epoch}, Leads: r.Leads, Applied: r.Applied}
	}
	return regions
}
