package raft

import (
	"encoding/binary"

	"github.com/pingcap/kvproto/pkg/eraftpb"
)

// A linearizable read on a follower:
//
//  1. FollowerRead queues the read. The next Ready sends the leader one request for all
//     waiting reads. While a request is open, later reads wait for the next one.
//  2. The leader treats the request as a read of its own: it must have committed in its
//     term, and a quorum must confirm that it still leads.
//  3. The response confirms only the reads that were queued before the request was sent.
//     So each request has a unique number, and a nonce that invalidates responses from
//     before a restart.
//  4. A lost request or response is retried with a new number. A change of leader drops
//     the reads, which Ready.Role reports.

// asking is the state of a follower's read index requests.
type asking struct {
	reads  reads
	nonce  uint64 // drawn at the first question
	sent   uint64 // number of the newest question
	open   bool   // it has not been answered
	wanted bool   // a question is to be sent
	since  uint64 // the tick at which it was
}

func (a *asking) waits() bool { return len(a.reads.waiting) > 0 }

func (n *Node) followerRead(context []byte) error {
	switch {
	case n.role == Leader:
		return n.readIndex(context)
	case n.role != Follower || n.leader == 0:
		return ErrNoLeader
	}
	a := &n.asking
	a.reads.waiting = append(a.reads.waiting, waitingRead{context: context})
	a.wanted = a.wanted || !a.open
	return nil
}

// ask sends one question for all reads that wait.
func (n *Node) ask() {
	a := &n.asking
	if a.nonce == 0 {
		a.nonce = n.cfg.Rand.Uint64() | 1
	}
	a.sent++
	a.wanted, a.open, a.since = false, true, n.clock
	a.reads.join(a.sent)
	n.send(&eraftpb.Message{
		MsgType: eraftpb.MessageType_MsgReadIndex, To: n.leader, Context: encodeQuestion(a.nonce, a.sent),
	})
}

// retryAsking asks again when an answer is overdue.
func (n *Node) retryAsking() {
	a := &n.asking
	if a.waits() && a.open && n.clock-a.since >= uint64(n.cfg.HeartbeatTicks) {
		a.wanted = true
	}
}

// onReadIndex queues a follower's request. It drops the request if the follower has
// MaxInflightMessages open; the follower will retry.
func (n *Node) onReadIndex(m *eraftpb.Message) error {
	if n.role != Leader || n.forced() {
		return nil // it will hear from the leader, or ask again
	}
	if n.tracker.Get(m.From) == nil {
		return n.refuse(m, "not a member")
	}
	open := 0
	for _, r := range n.leading.reads.waiting {
		if r.from == m.From {
			open++
		}
	}
	if open < n.cfg.MaxInflightMessages {
		n.queueRead(waitingRead{context: m.Context, from: m.From})
	}
	return nil
}

// onReadIndexResp delivers the reads that the answer is good for.
func (n *Node) onReadIndexResp(m *eraftpb.Message) {
	a := &n.asking
	nonce, number, _ := decodeQuestion(m.Context)
	if n.role != Follower || m.From != n.leader || nonce != a.nonce || number > a.sent {
		return
	}
	for _, r := range a.reads.take(number) {
		n.readStates = append(n.readStates, ReadState{Context: r.context, Index: m.Index})
	}
	if number == a.sent {
		a.open, a.wanted = false, a.waits()
	}
}

// dropReads forgets every read that was not delivered: the leader has changed.
func (n *Node) dropReads() {
	if len(n.readStates)+len(n.leading.reads.waiting)+len(n.asking.reads.waiting) > 0 {
		n.tellRole() // also if the leader is back before the next Ready
	}
	n.readStates = nil
	n.leading.reads = reads{}
	n.asking = asking{nonce: n.asking.nonce, sent: n.asking.sent}
}

const questionBytes = 16

func encodeQuestion(nonce, number uint64) []byte {
	context := binary.BigEndian.AppendUint64(make([]byte, 0, questionBytes), nonce)
	return binary.BigEndian.AppendUint64(context, number)
}

func decodeQuestion(context []byte) (nonce, number uint64, ok bool) {
	if len(context) != questionBytes {
		return 0, 0, false
	}
	return binary.BigEndian.Uint64(context), binary.BigEndian.Uint64(context[8:]), true
}
