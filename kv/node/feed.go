package node

import (
	"cmp"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/feed"
	"github.com/flotillakv/flotilla/kv/internal/feedrpc"
	"github.com/flotillakv/flotilla/kv/internal/gate"
	"github.com/flotillakv/flotilla/kv/internal/uptime"
)

// followChanges returns the engine for raftstore, whose writes are buffered for watches.
func (n *Node) followChanges(e engine.Engine) engine.Engine {
	n.changes = feed.NewChangeBuffer(n.memory.watches())
	return n.changes.Follow(e)
}

// openUptime prepares the check of watches for positions that the disks have lost.
func (n *Node) openUptime() {
	n.uptime = uptime.Open(uptime.Options{
		Dir: n.dir.Dir, Overwrite: n.dir.overwrite, HasData: n.dir.hasRegions, Sync: n.client.SyncOutages,
		Env: cmp.Or(n.host.Clock, env.Real()), Logger: n.log,
	})
}

// newFeed returns the service of the change feed.
func (n *Node) newFeed(b backend.Backend, g *gate.Gate) *feedrpc.Service {
	return feedrpc.New(feedrpc.Options{
		ClusterID: n.ident.cluster, Gate: g, Kind: n.kind.Learn, UnsentBytes: int(n.memory.watches()), Logger: n.log,
		Feed: feed.Options{
			Buffer: n.changes, Backend: b, Closed: n.txn.Closed(), Replicas: n.store, Locks: n.locks,
			Now: n.timestamp, RestartedAt: n.restartedAt(), TrackDeletions: n.feedsSince, Uptime: n.uptime,
			CollectPoint: n.latestCollectPoint, Env: n.clusterClock(), Metrics: n.registry,
		},
	})
}

// restartedAt returns feed.Options.RestartedAt. A store without regions has no earlier versions.
func (n *Node) restartedAt() func() uint64 {
	if n.dir.isEmpty() {
		return nil
	}
	return n.firstTS.Load
}
