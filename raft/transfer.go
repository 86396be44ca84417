package raft

import (
	"encoding/binary"

	"github.com/pingcap/kvproto/pkg/eraftpb"
)

// A leadership transfer:
//
//  1. From TransferLeader on the leader takes no proposals, so its log stands
//     still, and no lease: RoleState.Transferee says so in the next Ready.
//  2. When the member has the whole log, it is told to campaign now. It does so without a
//     pre-vote, which the voters would reject because the leader lives, and its requests
//     say that the leader wants it.
//  3. After an election time-out the leader gives up and takes proposals again.
//
// MsgTimeoutNow, or the requests it led to, may arrive long after that, when the leader
// has a lease again; voters that then broke their promise would make two leaders that
// read. So transfers are numbered. Heartbeats tell the number of the last one that is
// over, a voter rejects that and all before it, and a lease counts only rounds sent after
// the transfer was over: a voter that answered such a round knows the number.

// transfer is the leadership transfer in progress.
type transfer struct {
	to     uint64 // 0: none
	number uint64 // of this leadership's last transfer
	since  uint64 // tick at which it began
	asked  bool   // the member was told to campaign
}

func (n *Node) transferLeader(to uint64) error {
	t := &n.leading.transfer
	switch {
	case n.role != Leader:
		return ErrNotLeader
	case n.forced():
		return ErrForced
	case to == n.id, !n.tracker.Voters.Incoming.Contains(to):
		return &BadTransfer{Peer: n.id, To: to}
	case t.to == to:
		return nil
	}
	if t.to != 0 {
		n.abortTransfer()
	}
	n.stayAwake()
	n.tellRole() // the lease is over, also if the transfer is given up before the next Ready
	*t = transfer{to: to, number: t.number + 1, since: n.clock}
	n.maybeAskToCampaign()
	return nil
}

// maybeAskToCampaign tells the member once it has the whole log.
func (n *Node) maybeAskToCampaign() {
	t := &n.leading.transfer
	if t.to == 0 || t.asked || n.tracker.Get(t.to).Match < n.log.lastIndex() {
		return
	}
	t.asked = true
	n.send(&eraftpb.Message{
		MsgType: eraftpb.MessageType_MsgTimeoutNow, To: t.to, Context: encodeTransfer(t.number),
	})
}

// tickTransfer gives up a transfer that takes too long, and asks again as often
// as there are heartbeats.
func (n *Node) tickTransfer() {
	t := &n.leading.transfer
	switch {
	case t.to == 0:
		return
	case n.clock-t.since >= uint64(n.cfg.ElectionTicks):
		n.abortTransfer()
	case n.heartbeatElapsed == 0:
		t.asked = false
		n.maybeAskToCampaign()
	}
}

// abortTransfer takes proposals again, and a lease from the next round on.
func (n *Node) abortTransfer() {
	t := &n.leading.transfer
	n.leading.settled = t.number
	*t = transfer{number: t.number}
	n.leading.leaseFrom = n.leading.rounds.sent + 1
	n.leading.rounds.wanted = true
	n.maybeLeaveJoint()
}

// onTimeoutNow campaigns because the leader wants it. REQUIRES: of this term.
func (n *Node) onTimeoutNow(m *eraftpb.Message) {
	number, _ := decodeTransfer(m.Context)
	if n.role == Follower && m.From == n.leader && number > n.settled && n.voteRefusal == 0 && n.mayCampaign() {
		n.stand(number)
	}
}

// isWanted reports whether a vote request belongs to a valid transfer, which releases
// this node from its promise to the leader.
func (n *Node) isWanted(m *eraftpb.Message) bool {
	number, ok := decodeTransfer(m.Context)
	if !ok || m.MsgType != eraftpb.MessageType_MsgRequestVote || n.voteRefusal > 0 {
		return false
	}
	if m.Term != n.term+1 {
		// The leader that wants it is of a later term than the one we know.
		return m.Term > n.term
	}
	if n.role == Leader {
		return m.From == n.leading.transfer.to && number == n.leading.transfer.number
	}
	return number > n.settled
}

const transferBytes = 8

func encodeTransfer(number uint64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 0, transferBytes), number)
}

func decodeTransfer(context []byte) (uint64, bool) {
	if len(context) != transferBytes {
		return 0, false
	}
	return binary.BigEndian.Uint64(context), true
}
