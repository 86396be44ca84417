package peer

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// A peer that is added to a region learns of it from its leader:
//
//  1. Once it has applied the change, the leader sends the peer heartbeats with commit
//     index 0 and the region's range (CreatesPeer).
//  2. The store creates a peer without a region, a log or a state in the engine. Raft has
//     an empty configuration for it.
//  3. The peer rejects the leader's entries, because no region's log begins at index 1,
//     and so receives a snapshot. The snapshot supplies the descriptor and begins the
//     log.
//
// Until then the peer promises nothing: it ignores vote requests, acknowledges no entry
// and writes nothing. A crash or a long silence may drop it, and the next heartbeat
// creates it again. Only its heartbeat responses bind it, because they support a lease.
// So it grants no vote for an election time-out after its creation, even if it is
// initialised by then.

// CreatesPeer reports whether m creates its recipient if that peer does not exist.
func CreatesPeer(m *raft_serverpb.RaftMessage) bool {
	return firstHeartbeat(m.Message) || offersReplica(m)
}

func firstHeartbeat(m *eraftpb.Message) bool {
	return m.GetMsgType() == eraftpb.MessageType_MsgHeartbeat && m.Commit == 0
}

// initialised reports whether the peer knows its region.
func (p *Peer) initialised() bool { return len(p.region.Peers) > 0 }

// promises reports whether other members rely on this peer's votes and acknowledgements.
func (p *Peer) promises() bool { return p.initialised() || p.snapshots.install != nil }

// mayHear reports whether Raft may see m: a newcomer takes no part in elections.
func (p *Peer) mayHear(m *eraftpb.Message) bool {
	switch m.GetMsgType() {
	case eraftpb.MessageType_MsgRequestVote, eraftpb.MessageType_MsgRequestPreVote, eraftpb.MessageType_MsgTimeoutNow:
		return p.promises()
	}
	return true
}

// unwanted reports whether this peer has waited too long for its first snapshot.
func (p *Peer) unwanted() bool { return !p.promises() && p.silence >= p.config.NewcomerTicks }

// noteSender ends the silence and records an unknown sender as a contact.
func (p *Peer) noteSender(from *metapb.Peer) {
	p.silence = 0
	if from != nil && region.PeerByID(p.region, from.Id) == nil {
		p.contacts.Add(from)
	}
}
