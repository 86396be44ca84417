package raft

import (
	"encoding/binary"

	"github.com/pingcap/kvproto/pkg/eraftpb"
)

// A linearizable read without a log entry:
//
//  1. ReadIndex records the commit index and asks for a heartbeat round. All reads of one
//     Ready share a round.
//  2. Ready numbers the round and sends it. A number is used once in a node's run, so an
//     answer, however late, speaks for its own round and older ones and never for a newer
//     one.
//  3. When a quorum has answered a round that was sent after the call, no other node was
//     leader at the time of the call, and the index is delivered as a ReadState. A lost
//     answer costs no retry of its own: the next heartbeat is a newer round and confirms
//     all before it.
//
// The same rounds carry leases: Ready tells which round it sent and which one a quorum
// has answered, and the caller, which owns the clock, counts the lease from the moment it
// took the Ready that sent the round.

// rounds are the numbered broadcasts of heartbeats.
type rounds struct {
	wanted bool
	sent   uint64 // the newest; never reset, not even between leaderships
}

// reads wait for a round, or on a follower for the answer to a question, in the
// order of their calls.
type reads struct {
	waiting []waitingRead
}

// join lets the reads that have no round yet wait for this one.
func (r *reads) join(round uint64) {
	for i := len(r.waiting) - 1; i >= 0 && r.waiting[i].round == 0; i-- {
		r.waiting[i].round = round
	}
}

// take removes and returns the reads that waited for this round or an older one.
func (r *reads) take(round uint64) []waitingRead {
	done := 0
	for done < len(r.waiting) && r.waiting[done].round != 0 && r.waiting[done].round <= round {
		done++
	}
	taken := r.waiting[:done:done]
	if r.waiting = r.waiting[done:]; len(r.waiting) == 0 {
		r.waiting = nil
	}
	return taken
}

// waitingRead is a call of ReadIndex.
type waitingRead struct {
	context []byte
	index   uint64 // the commit index at the call; 0: nothing of this term was committed
	round   uint64 // a round sent after the call; 0: none yet
	from    uint64 // the follower that asks; 0: our own caller
}

// ReadState confirms a read, which may be served once Index is applied.
type ReadState struct {
	Context []byte
	Index   uint64
}

func (n *Node) readIndex(context []byte) error {
	if n.role != Leader {
		return ErrNotLeader
	}
	if n.forced() {
		return ErrForced
	}
	n.queueRead(waitingRead{context: context})
	return nil
}

// queueRead lets a read wait for the next round.
func (n *Node) queueRead(r waitingRead) {
	n.stayAwake()
	if n.committedInTerm() {
		r.index = n.log.committed
	}
	n.leading.reads.waiting = append(n.leading.reads.waiting, r)
	n.leading.rounds.wanted = true
}

// announce sends a heartbeat round for the sake of the commit index in it.
func (n *Node) announce() {
	if n.role == Leader {
		n.stayAwake()
		n.leading.rounds.wanted = true
	}
}

// sendRound broadcasts a heartbeat round. Its commit index is no more than the
// member has acknowledged, since the heartbeat says nothing about the log. It
// tells which transfer is over and, to send the group to sleep, where the log ends.
func (n *Node) sendRound() uint64 {
	rounds := &n.leading.rounds
	var last, lastTerm uint64
	if n.leading.drowsy != 0 {
		last, lastTerm = n.log.lastIndex(), n.term
	}
	rounds.wanted = false
	rounds.sent++
	context := EncodeRound(rounds.sent)
	for _, p := range n.tracker.Members() {
		if p.ID == n.id {
			p.Round = rounds.sent
			continue
		}
		n.send(&eraftpb.Message{
			MsgType: eraftpb.MessageType_MsgHeartbeat, To: p.ID,
			Commit: min(p.Match, n.log.committed), Context: context,
			RejectHint: n.leading.settled, Index: last, LogTerm: lastTerm,
		})
	}
	n.leading.reads.join(rounds.sent)
	n.answerReads() // a single voter is its own quorum
	return rounds.sent
}

// confirmedRound returns the newest round of this leadership that a quorum has answered.
func (n *Node) confirmedRound() uint64 {
	if n.role != Leader {
		return 0
	}
	return min(n.tracker.Confirmed(), n.leading.rounds.sent)
}

// leaseRound returns the newest round on which a lease can stand.
func (n *Node) leaseRound() uint64 {
	confirmed := n.confirmedRound()
	if n.leading.transfer.to != 0 || n.forced() || confirmed < n.leading.leaseFrom {
		return 0
	}
	return confirmed
}

// answerReads delivers the reads whose round is confirmed. Until this leader has
// committed an entry of its term, its commit index may be behind writes that an earlier
// leader has acknowledged, and they all wait.
func (n *Node) answerReads() {
	if len(n.leading.reads.waiting) == 0 || !n.committedInTerm() {
		return
	}
	for _, r := range n.leading.reads.take(n.confirmedRound()) {
		if r.index == 0 {
			r.index = n.log.committed
		}
		if r.from == 0 {
			n.readStates = append(n.readStates, ReadState{Context: r.context, Index: r.index})
			continue
		}
		n.send(&eraftpb.Message{
			MsgType: eraftpb.MessageType_MsgReadIndexResp, To: r.from, Index: r.index, Context: r.context,
		})
	}
}

const roundBytes = 8

// EncodeRound returns the context of the heartbeats of a round.
func EncodeRound(round uint64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 0, roundBytes), round)
}

// DecodeRound reads the context of a heartbeat or of its echo.
func DecodeRound(context []byte) (uint64, bool) {
	if len(context) != roundBytes {
		return 0, false
	}
	return binary.BigEndian.Uint64(context), true
}
