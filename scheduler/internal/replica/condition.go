package replica

import (
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Condition is the state of one replica. Only one that is Well helps to commit a write.
type Condition int

// The conditions, from the best to the worst. The last three are those of the replica's store.
const (
	Well Condition = iota
	unconfirmed
	behind
	damaged
	silent
	cutOff
	Unreachable
	Down
	Gone
)

// String describes the condition, as in "store 3 is down".
func (c Condition) String() string {
	return [...]string{
		"is well", "has not caught up with the new leader", "waits for a snapshot", "has a damaged replica",
		"does not answer the leader", "is cut off from other replicas", "does not answer", "is down", "was removed",
	}[c]
}

// Alive reports whether the replica votes.
func (c Condition) Alive() bool { return c <= behind }

// Judge returns the condition of a peer on a store that is up and has some damaged peers. A peer
// has a moment to catch up with a new leader.
func Judge(now time.Time, r *cluster.Region, p *metapb.Peer, damagedPeers []uint64, links Links) Condition {
	switch {
	case slices.Contains(damagedPeers, p.Id):
		return damaged
	case links.Separate(links.Leader(r), p.StoreId):
		return cutOff
	case slices.ContainsFunc(r.DownPeers, func(d *pdpb.PeerStats) bool { return d.GetPeer().GetId() == p.Id }):
		return silent
	case !r.Pending(p):
	case r.Unconfirmed(p).IsZero():
		return behind
	case now.Sub(r.Unconfirmed(p)) >= cluster.SettledWithin:
		return unconfirmed
	}
	return Well
}
