package cluster

import (
	"bytes"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/proto/refusal"
)

// Region is a region as of its newest accepted report. It is immutable.
type Region struct {
	Meta         *metapb.Region
	Leader       *metapb.Peer // nil until a leader has reported
	Term         uint64
	DownPeers    []*pdpb.PeerStats
	PendingPeers []*metapb.Peer

	ApproximateSize, ApproximateKeys uint64 // bytes and keys; a size of 0 is unknown

	// Seen is the time of the last report or, before the first, of the split that created
	// the region. It is zero for a region that was only loaded from storage.
	Seen time.Time

	// Cut is when the region was created or last split, as far as this term knows.
	Cut time.Time

	// Refusal is why the leader rejected the scheduler's command, or nil.
	Refusal *refusal.Refusal

	// The traffic in the interval before the report.
	Flow     Flow
	Interval *pdpb.TimeInterval

	unconfirmed []unconfirmed // among PendingPeers
}

// Flow counts a region's reads and writes.
type Flow struct {
	BytesWritten, KeysWritten, BytesRead, KeysRead uint64
}

// maxRegionBytes caps a reported size, so that sums of sizes cannot overflow.
const maxRegionBytes = 1 << 42

// reported converts a heartbeat to a Region.
func reported(req *pdpb.RegionHeartbeatRequest, now time.Time) *Region {
	return &Region{
		Meta: req.Region, Leader: req.Leader, Term: req.Term, Seen: now,
		DownPeers: req.DownPeers, PendingPeers: req.PendingPeers,
		ApproximateSize: min(req.ApproximateSize, maxRegionBytes), ApproximateKeys: req.ApproximateKeys, Refusal: refusal.Of(req),
		Flow: Flow{
			BytesWritten: req.BytesWritten, KeysWritten: req.KeysWritten,
			BytesRead: req.BytesRead, KeysRead: req.KeysRead,
		},
		Interval: req.Interval,
	}
}

// inherit completes a new report with what the model knew of the region before, if anything.
func (r *Region) inherit(old *Region) {
	r.Cut = r.Seen
	if old == nil || !r.covers(old) {
		return
	}
	r.Cut = old.Cut
	if r.ApproximateSize == 0 && r.version() == old.version() { // a new leader has not scanned it yet
		r.ApproximateSize, r.ApproximateKeys = old.ApproximateSize, old.ApproximateKeys
	}
}

// ID returns the region's id.
func (r *Region) ID() uint64 { return r.Meta.GetId() }

// LeadsOn reports whether the region's leader is on a store.
func (r *Region) LeadsOn(store uint64) bool { return r.Leader != nil && r.Leader.StoreId == store }

// Peer returns the region's peer on a store, nil if there is none.
func (r *Region) Peer(store uint64) *metapb.Peer {
	for _, p := range r.Meta.Peers {
		if p.StoreId == store {
			return p
		}
	}
	return nil
}

// PeerByID returns the region's peer with an id, nil if there is none.
func (r *Region) PeerByID(id uint64) *metapb.Peer {
	for _, p := range r.Meta.Peers {
		if p.Id == id {
			return p
		}
	}
	return nil
}

// Pending reports whether the leader has reported a peer as behind.
func (r *Region) Pending(p *metapb.Peer) bool {
	return slices.ContainsFunc(r.PendingPeers, func(q *metapb.Peer) bool { return q.Id == p.GetId() })
}

// DownFor returns how long the leader has not heard from a down peer, or 0 if it is not down.
func (r *Region) DownFor(p *metapb.Peer) time.Duration {
	for _, d := range r.DownPeers {
		if d.GetPeer().GetId() == p.GetId() {
			return time.Duration(d.DownSeconds) * time.Second
		}
	}
	return 0
}

// Joint reports whether the region is in a joint configuration.
func (r *Region) Joint() bool {
	return slices.ContainsFunc(r.Meta.Peers, func(p *metapb.Peer) bool {
		return p.Role == metapb.PeerRole_IncomingVoter || p.Role == metapb.PeerRole_DemotingVoter
	})
}

func (r *Region) version() uint64 { return r.Meta.GetRegionEpoch().GetVersion() }

func (r *Region) confVer() uint64 { return r.Meta.GetRegionEpoch().GetConfVer() }

// endsBefore reports whether the whole region is before key.
func (r *Region) endsBefore(key []byte) bool {
	return len(r.Meta.EndKey) > 0 && bytes.Compare(r.Meta.EndKey, key) <= 0
}

// sameDescriptor reports whether a and b have the same id, range, peers and epoch.
func sameDescriptor(a, b *metapb.Region) bool {
	return a.GetId() == b.GetId() && sameRange(a, b) && samePeers(a, b) &&
		a.GetRegionEpoch().GetVersion() == b.GetRegionEpoch().GetVersion() &&
		a.GetRegionEpoch().GetConfVer() == b.GetRegionEpoch().GetConfVer()
}

func sameRange(a, b *metapb.Region) bool {
	return bytes.Equal(a.StartKey, b.StartKey) && bytes.Equal(a.EndKey, b.EndKey)
}

// samePeers compares sets: the order of peers has no meaning.
func samePeers(a, b *metapb.Region) bool {
	if len(a.Peers) != len(b.Peers) {
		return false
	}
	for _, p := range a.Peers {
		if !slices.ContainsFunc(b.Peers, func(q *metapb.Peer) bool {
			return p.Id == q.Id && p.StoreId == q.StoreId && p.Role == q.Role
		}) {
			return false
		}
	}
	return true
}

// maxDescriptorBytes is far above any real descriptor, and below etcd's limit for one write.
const maxDescriptorBytes = 256 << 10

// checkDescriptor validates a region's descriptor.
func checkDescriptor(r *metapb.Region) error {
	bad := func(why string) error { return &BadRegion{Region: r.GetId(), Why: why} }
	switch {
	case r == nil:
		return bad("descriptor is missing")
	case r.Id == 0:
		return bad("id is 0")
	case r.RegionEpoch == nil || r.RegionEpoch.Version == 0 || r.RegionEpoch.ConfVer == 0:
		return bad("epoch is missing or 0")
	case len(r.EndKey) > 0 && bytes.Compare(r.StartKey, r.EndKey) >= 0:
		return bad("start key is not below end key")
	case len(r.Peers) == 0:
		return bad("has no peers")
	case r.Size() > maxDescriptorBytes:
		return bad("descriptor is too large")
	}
	for i, p := range r.Peers {
		if p == nil || p.Id == 0 || p.StoreId == 0 {
			return bad("a peer has no id or no store")
		}
		for _, q := range r.Peers[:i] {
			if q.Id == p.Id || q.StoreId == p.StoreId {
				return bad("two peers share an id or a store")
			}
		}
	}
	return nil
}

// peer returns the region's own peer equal to p, nil if there is none.
func peer(r *metapb.Region, p *metapb.Peer) *metapb.Peer {
	for _, q := range r.Peers {
		if q.Id == p.GetId() && q.StoreId == p.GetStoreId() {
			return q
		}
	}
	return nil
}
