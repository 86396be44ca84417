package region

import (
	"bytes"

	"github.com/pingcap/kvproto/pkg/metapb"
)

// Ref identifies the region and the replica that a request addresses.
type Ref struct {
	Region uint64
	Epoch  Epoch
	Peer   uint64 // 0 skips the check
	Store  uint64 // 0 skips the check
	Term   uint64 // 0 skips the check

	Replica bool // a read that any replica may serve
	Stale   bool // a read at an earlier, safe timestamp
}

// Epoch counts configuration changes (ConfVer) and splits and merges (Version).
type Epoch struct {
	ConfVer uint64 `json:"conf_ver"`
	Version uint64 `json:"version"`
}

// EpochOf reads the epoch of a descriptor.
func EpochOf(r *metapb.Region) Epoch {
	e := r.GetRegionEpoch()
	return Epoch{ConfVer: e.GetConfVer(), Version: e.GetVersion()}
}

// Older reports whether either counter of e is lower than that of o.
func (e Epoch) Older(o Epoch) bool { return e.ConfVer < o.ConfVer || e.Version < o.Version }

// Contains reports whether key is in [start, end) of the region; an empty end is the
// end of the key space.
func Contains(r *metapb.Region, key []byte) bool {
	return bytes.Compare(key, r.StartKey) >= 0 && (len(r.EndKey) == 0 || bytes.Compare(key, r.EndKey) < 0)
}

// ContainsEnd reports whether end is a legal exclusive upper bound inside the region;
// an empty end fits only a region without end.
func ContainsEnd(r *metapb.Region, end []byte) bool {
	if len(r.EndKey) == 0 {
		return len(end) == 0 || bytes.Compare(end, r.StartKey) >= 0
	}
	return len(end) > 0 && bytes.Compare(end, r.StartKey) >= 0 && bytes.Compare(end, r.EndKey) <= 0
}

// Joint reports whether r is in a joint configuration, where decisions need a majority
// of both the old and the new voters.
func Joint(r *metapb.Region) bool {
	for _, p := range r.Peers {
		if p.Role == metapb.PeerRole_IncomingVoter || p.Role == metapb.PeerRole_DemotingVoter {
			return true
		}
	}
	return false
}

// Overlap reports whether two regions share keys.
func Overlap(a, b *metapb.Region) bool {
	return (len(b.EndKey) == 0 || bytes.Compare(a.StartKey, b.EndKey) < 0) &&
		(len(a.EndKey) == 0 || bytes.Compare(b.StartKey, a.EndKey) < 0)
}

// PeerOn returns the region's peer on a store, nil if there is none.
func PeerOn(r *metapb.Region, store uint64) *metapb.Peer {
	for _, p := range r.Peers {
		if p.StoreId == store {
			return p
		}
	}
	return nil
}

// PeerByID returns the region's peer with that id, nil if there is none.
func PeerByID(r *metapb.Region, id uint64) *metapb.Peer {
	for _, p := range r.Peers {
		if p.Id == id {
			return p
		}
	}
	return nil
}
