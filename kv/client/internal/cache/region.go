package cache

import (
	"bytes"
	"slices"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
)

// Region is a region and the peer that gets its requests. Its exported fields never change; an
// update replaces it in the cache.
type Region struct {
	Meta *metapb.Region
	Peer *metapb.Peer // the leader, as far as is known; one of Meta.Peers

	// Context is shared by all requests to the region and never modified.
	Context *kvrpcpb.Context

	unused atomic.Bool // it is a part of a split that the watch has added, and no request has needed it

	marked     atomic.Pointer[kvrpcpb.Context] // nil until MarkedContext is called
	onReplicas atomic.Pointer[[]replica]       // in the order of Meta.Peers; nil until OnReplica is called
}

// replica holds the results of OnReplica for one peer.
type replica struct{ follower, stale *Region }

// NewRegion returns nil if the descriptor has no peers.
func NewRegion(cluster uint64, meta *metapb.Region, leader *metapb.Peer) *Region {
	peer := memberOrFirst(meta, leader)
	if peer == nil {
		return nil
	}
	return &Region{
		Meta: meta,
		Peer: peer,
		Context: &kvrpcpb.Context{
			RegionId:    meta.Id,
			RegionEpoch: meta.RegionEpoch,
			Peer:        peer,
			ClusterId:   cluster,
		},
	}
}

func memberOrFirst(meta *metapb.Region, leader *metapb.Peer) *metapb.Peer {
	for _, p := range meta.Peers {
		if p.Id == leader.GetId() {
			return p
		}
	}
	if len(meta.Peers) == 0 {
		return nil
	}
	return meta.Peers[0]
}

// MarkedContext returns a copy of Context that mark has changed. Later calls return the same copy.
func (r *Region) MarkedContext(mark func(*kvrpcpb.Context)) *kvrpcpb.Context {
	c := r.marked.Load()
	if c == nil {
		c = new(*r.Context)
		mark(c)
		r.marked.Store(c)
	}
	return c
}

// OnReplica returns a copy for reads on one of Meta.Peers, which need not lead. It is not for the cache.
func (r *Region) OnReplica(peer *metapb.Peer, stale bool) *Region {
	all := r.onReplicas.Load()
	if all == nil {
		all = new([]replica)
		for _, p := range r.Meta.Peers {
			*all = append(*all, replica{r.copyFor(p, false), r.copyFor(p, true)})
		}
		r.onReplicas.Store(all)
	}
	found := (*all)[slices.IndexFunc(r.Meta.Peers, func(p *metapb.Peer) bool { return p.Id == peer.Id })]
	if stale {
		return found.stale
	}
	return found.follower
}

func (r *Region) copyFor(peer *metapb.Peer, stale bool) *Region {
	ctx := *r.Context
	ctx.Peer, ctx.StaleRead, ctx.ReplicaRead = peer, stale, !stale
	return &Region{Meta: r.Meta, Peer: peer, Context: &ctx}
}

// ForReplica reports whether r comes from OnReplica, so that its peer need not be the leader.
func (r *Region) ForReplica() bool { return r.Context.StaleRead || r.Context.ReplicaRead }

// Next returns the peer after the current one, wrapping around.
func (r *Region) Next() *metapb.Peer {
	for i, p := range r.Meta.Peers {
		if p.Id == r.Peer.Id {
			return r.Meta.Peers[(i+1)%len(r.Meta.Peers)]
		}
	}
	return r.Peer
}

// PeerByID returns nil if the region has no such peer.
func (r *Region) PeerByID(id uint64) *metapb.Peer {
	for _, p := range r.Meta.Peers {
		if p.Id == id {
			return p
		}
	}
	return nil
}

// use marks a region as needed by a request, and returns it.
func (r *Region) use() *Region {
	if r.unused.Load() { // most calls only read
		r.unused.Store(false)
	}
	return r
}

// Contains reports whether the region holds key.
func (r *Region) Contains(key []byte) bool {
	return bytes.Compare(key, r.Meta.StartKey) >= 0 && r.beforeEnd(key)
}

// endsAtOrAfter reports whether the region holds the keys just before end; an empty end is
// the end of the key space.
func (r *Region) endsAtOrAfter(end []byte) bool {
	if len(r.Meta.EndKey) == 0 {
		return true
	}
	return len(end) > 0 && bytes.Compare(end, r.Meta.EndKey) <= 0
}

func (r *Region) beforeEnd(key []byte) bool {
	return len(r.Meta.EndKey) == 0 || bytes.Compare(key, r.Meta.EndKey) < 0
}

// OlderThan reports whether r has an older epoch than o, which it overlaps.
func (r *Region) OlderThan(o *Region) bool {
	a, b := r.Meta.GetRegionEpoch(), o.Meta.GetRegionEpoch()
	if a.GetVersion() != b.GetVersion() {
		return a.GetVersion() < b.GetVersion()
	}
	return r.Meta.Id == o.Meta.Id && a.GetConfVer() < b.GetConfVer()
}

// PeerOn returns the region's peer on a store, nil if there is none.
func PeerOn(meta *metapb.Region, store uint64) *metapb.Peer {
	for _, p := range meta.Peers {
		if p.StoreId == store {
			return p
		}
	}
	return nil
}
