package client

import (
	"bytes"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
)

// region is a cache entry: a region and the peer that gets its requests. It is immutable;
// an update replaces the entry.
type region struct {
	meta *metapb.Region
	peer *metapb.Peer // the leader, as far as is known; one of meta.Peers

	// context is shared by all requests to the region and never modified.
	context *kvrpcpb.Context
}

// newRegion returns nil if the descriptor has no peers.
func newRegion(cluster uint64, meta *metapb.Region, leader *metapb.Peer) *region {
	peer := memberOrFirst(meta, leader)
	if peer == nil {
		return nil
	}
	return &region{
		meta: meta,
		peer: peer,
		context: &kvrpcpb.Context{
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

// next returns the peer after the current one, wrapping around.
func (r *region) next() *metapb.Peer {
	for i, p := range r.meta.Peers {
		if p.Id == r.peer.Id {
			return r.meta.Peers[(i+1)%len(r.meta.Peers)]
		}
	}
	return r.peer
}

func (r *region) peerByID(id uint64) *metapb.Peer {
	for _, p := range r.meta.Peers {
		if p.Id == id {
			return p
		}
	}
	return nil
}

func (r *region) contains(key []byte) bool {
	return bytes.Compare(key, r.meta.StartKey) >= 0 && r.beforeEnd(key)
}

// endsAtOrAfter reports whether the region holds the keys just before end; an empty end is
// the end of the key space.
func (r *region) endsAtOrAfter(end []byte) bool {
	if len(r.meta.EndKey) == 0 {
		return true
	}
	return len(end) > 0 && bytes.Compare(end, r.meta.EndKey) <= 0
}

func (r *region) beforeEnd(key []byte) bool {
	return len(r.meta.EndKey) == 0 || bytes.Compare(key, r.meta.EndKey) < 0
}

// olderThan reports whether r has an older epoch than o, which it overlaps.
func (r *region) olderThan(o *region) bool {
	a, b := r.meta.GetRegionEpoch(), o.meta.GetRegionEpoch()
	if a.GetVersion() != b.GetVersion() {
		return a.GetVersion() < b.GetVersion()
	}
	return r.meta.Id == o.meta.Id && a.GetConfVer() < b.GetConfVer()
}

// peerOn returns the region's peer on a store, nil if there is none.
func peerOn(meta *metapb.Region, store uint64) *metapb.Peer {
	for _, p := range meta.Peers {
		if p.StoreId == store {
			return p
		}
	}
	return nil
}
