package peer

import (
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// View is the public state of a peer. It is immutable except for the lease, and replaced
// as a whole when the role, the term, the leader or the region changes; a replaced view
// has no lease any more.
type View struct {
	Self      *metapb.Peer
	Region    *metapb.Region
	Role      raft.Role
	Term      uint64
	Leader    *metapb.Peer // nil if unknown
	Successor *metapb.Peer // the target of this peer's last transfer, until a leader is known

	// Installing is true while a snapshot replaces the region's data, which must not be read.
	Installing bool

	// Closed is true while the region rejects requests because it is merging into region
	// Into. Into is 0 until PrepareMerge is applied. The merge commits only at IntoEpoch.
	Closed    bool
	Into      uint64
	IntoEpoch region.Epoch

	// Forced is true while the peer leads without a majority, to demote the lost voters.
	Forced bool
	lost   *[]uint64 // a pointer, so that views stay comparable

	// Quarantined is the reason why the peer is quarantined or its rows are damaged; empty
	// for a healthy peer.
	Quarantined string
	OldCopy     bool // the reason is that the store's disk is an older copy
	Silent      bool // the peer is quarantined; one with only damaged rows still votes

	// Kept is true if the peer is quarantined and stays until an operator discards it.
	Kept bool

	left bool // the replica was removed or merged away, so its rows may be gone

	lease  atomic.Int64            // nanoseconds since the store's origin; 0 when there is none
	trusts atomic.Pointer[[]Trust] // by member, while a leader sleeps and may have a lease
}

// MayRead reports whether, now, this peer is the only one that can have acknowledged
// writes. Published.Committed covers them all.
func (v *View) MayRead(now time.Duration) bool { return int64(now) < v.lease.Load() }

// Admit returns an error if a write for ref cannot be served under this view.
func (v *View) Admit(ref region.Ref) error { return v.admit(ref, v.Role == raft.Leader) }

// admit returns an error if a request for ref cannot be served under this view. able is
// whether the peer's role allows the request. The wire protocol fixes the order of the
// checks.
func (v *View) admit(ref region.Ref, able bool) error {
	switch {
	case !v.Initialised():
		return &region.NotFound{Region: ref.Region}
	case ref.Store != 0 && ref.Store != v.Self.StoreId:
		return &region.StoreNotMatch{Asked: ref.Store, Actual: v.Self.StoreId}
	case ref.Peer != 0 && ref.Peer != v.Self.Id:
		return &region.PeerMismatch{Region: ref.Region, Asked: ref.Peer, Actual: v.Self.Id}
	case !able || v.Quarantined != "":
		return &region.NotLeader{Region: ref.Region, Leader: v.likelyLeader()}
	case ref.Term != 0 && ref.Term+1 < v.Term:
		return &region.StaleCommand{Region: ref.Region, Term: ref.Term}
	case ref.Epoch.Version != region.EpochOf(v.Region).Version:
		return v.notMatch(ref)
	case v.Forced:
		return &region.Recovering{Region: ref.Region}
	case v.Closed:
		return &region.Merging{Region: ref.Region}
	}
	return nil
}

// likelyLeader returns the leader, or else the target of the last transfer, or nil. A
// damaged leader does not name itself, because it is about to step down.
func (v *View) likelyLeader() *metapb.Peer {
	if v.Leader == nil || v.Quarantined != "" && v.Leader.Id == v.Self.Id {
		return v.Successor
	}
	return v.Leader
}

// Initialised reports whether the peer knows its region: one that was created by a
// message waits for a snapshot.
func (v *View) Initialised() bool { return len(v.Region.GetPeers()) > 0 }

func (v *View) notMatch(ref region.Ref) error {
	return &region.EpochNotMatch{Region: ref.Region, Asked: ref.Epoch, Current: []*metapb.Region{v.Region}}
}

// Published is the part of a peer that others read, from any goroutine.
type Published struct {
	view                              atomic.Pointer[View]
	committed, applied, durable, last atomic.Uint64
	asleep                            atomic.Bool
	inconsistent                      atomic.Bool
}

// ShowApplied records that the engine shows all entries up to index. The apply worker
// calls it first, and the peer again when it gets the result.
func (p *Published) ShowApplied(index uint64) {
	for {
		shown := p.applied.Load()
		if index <= shown || p.applied.CompareAndSwap(shown, index) {
			return
		}
	}
}

// View returns the peer's current view.
func (p *Published) View() *View { return p.view.Load() }

// Committed returns the last committed index the peer knows of. No other member learns of
// a later one from this peer before it is visible here.
func (p *Published) Committed() uint64 { return p.committed.Load() }

// Applied returns the last index whose effects the engine shows.
func (p *Published) Applied() uint64 { return p.applied.Load() }

// Durable returns the last index known to be durable in this store's log.
func (p *Published) Durable() uint64 { return p.durable.Load() }

// Asleep reports whether the peer gets no ticks.
func (p *Published) Asleep() bool { return p.asleep.Load() }

// Inconsistent reports whether the last check has found no quorum of replicas with equal
// data.
func (p *Published) Inconsistent() bool { return p.inconsistent.Load() }

// Last returns the last index of the log.
func (p *Published) Last() uint64 { return p.last.Load() }

// Lost returns the peer ids of the voters that a forced leader leads without, if its Raft reports them.
func (v *View) Lost() []uint64 {
	if v.lost == nil {
		return nil
	}
	return *v.lost
}
