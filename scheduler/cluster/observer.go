package cluster

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
)

// Observer is told of changes of the model after Load, in their order. Its functions are called
// under the model's lock, so they must be quick and must not call the Cluster. They receive nil for
// an object that is gone.
type Observer struct {
	// Store is called after every change of a store, including one of its statistics.
	Store func(id uint64, s *Store)

	// Region is called when a region's descriptor, leader, down peers or pending peers have changed.
	Region func(id uint64, r *Region)
}

func (o Observer) store(id uint64, s *Store) {
	if o.Store != nil {
		o.Store(id, s)
	}
}

func (o Observer) region(id uint64, r *Region) {
	if o.Region != nil {
		o.Region(id, r)
	}
}

// WithView calls f with a view that has exactly the changes of which the observer has been told.
// The model does not change until f returns, so f must be quick and must not call the Cluster.
func (c *Cluster) WithView(f func(*View)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(c.view())
}

// putStore adds or replaces a store. REQUIRES: c.mu.
func (c *Cluster) putStore(s *Store) {
	c.stores = c.stores.with(s)
	c.o.Observer.store(s.Meta.Id, s)
}

// sameRoles reports whether two reports name the same leader, down peers and pending peers.
func sameRoles(a, b *Region) bool {
	return a.Leader.GetId() == b.Leader.GetId() &&
		slices.EqualFunc(a.DownPeers, b.DownPeers, func(p, q *pdpb.PeerStats) bool { return p.Peer.GetId() == q.Peer.GetId() }) &&
		slices.EqualFunc(a.PendingPeers, b.PendingPeers, func(p, q *metapb.Peer) bool { return p.Id == q.Id })
}
