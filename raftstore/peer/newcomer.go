package peer

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// A peer that is added to a region learns of it from its leader:
//
//  1. The leader, once it has the peer for a member, sends it heartbeats that commit
//     nothing, with the range of the region (Founds).
//  2. The store creates a peer without a region, a log or a state in the engine
//     (raftstore/newcomer.go). Raft has an empty configuration for it.
//  3. It rejects the leader's entries, which begin somewhere above nothing, and so is
//     sent a snapshot. That tells what the region is, and begins its log.
//
// Until then the peer promises nothing: it hears no request for a vote, vouches for
// no entry, and writes nothing. So it may be forgotten at any time, by a crash or
// because nobody speaks to it any more, and the leader's next heartbeat creates it
// again. Only its answers to heartbeats bind it: they let a leader have a lease. So
// for an election time-out after its creation, whatever it has become by then, it
// votes for nobody.

// Founds says whether a message creates the peer it is for, where there is none.
func Founds(m *eraftpb.Message) bool {
	return m.GetMsgType() == eraftpb.MessageType_MsgHeartbeat && m.Commit == 0
}

// initialised says that the peer knows its region.
func (p *Peer) initialised() bool { return len(p.region.Peers) > 0 }

// promises says that others count on what this peer has said.
func (p *Peer) promises() bool { return p.initialised() || p.snapshots.install != nil }

// mayHear says whether a message is for this peer as it is.
func (p *Peer) mayHear(m *eraftpb.Message) bool {
	switch m.GetMsgType() {
	case eraftpb.MessageType_MsgRequestVote, eraftpb.MessageType_MsgRequestPreVote, eraftpb.MessageType_MsgTimeoutNow:
		return p.promises()
	}
	return true
}

// unwanted says whether this peer waits in vain for its region.
func (p *Peer) unwanted() bool { return !p.promises() && p.silence >= p.config.NewcomerTicks }

// contacts are peers that have been heard and are no members as far as this peer
// knows: their configuration is newer. They are answered.
type contacts []*metapb.Peer

// maxContacts is more than the members of any region.
const maxContacts = 16

func (c contacts) find(id uint64) *metapb.Peer {
	for _, p := range c {
		if p.Id == id {
			return p
		}
	}
	return nil
}

// noteSender remembers who has spoken.
func (p *Peer) noteSender(from *metapb.Peer) {
	p.silence = 0
	if from == nil || region.PeerByID(p.region, from.Id) != nil || p.contacts.find(from.Id) != nil {
		return
	}
	if len(p.contacts) >= maxContacts {
		p.contacts = p.contacts[1:]
	}
	p.contacts = append(p.contacts, from)
}
