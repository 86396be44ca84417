package lab2

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
)

// Node is one member of a group. Add the fields that you need.
//
//lab:given
type Node struct {
	id      uint64
	cfg     raft.Config
	storage raft.Storage
	conf    eraftpb.ConfState // the members; see peers, isVoter and hasQuorum

	term   uint64
	vote   uint64    // the candidate that got this node's vote in term, or 0
	role   raft.Role // raft.Follower, raft.Candidate or raft.Leader
	leader uint64    // the leader of term, or 0 if it is unknown

	log       Log
	commit    uint64 // the last index known to be committed; it never falls
	delivered uint64 // the last index that was in Ready.Committed
	applied   uint64 // the last index that the caller has applied

	elapsed int // ticks since the election timer restarted; on a leader, since its last heartbeat
	timeout int // the value of elapsed at which an election starts

	votes    map[uint64]bool      // on a candidate: the members that voted for it in term
	progress map[uint64]*progress // on a leader: every member, including itself
	transfer transfer             // on a leader: see lab 2e

	out output
}

// progress is what a leader knows about a member.
//
//lab:given
type progress struct {
	match    uint64 // the member's log is durable and equal to the leader's up to here
	next     uint64 // the first index of the next append
	snapshot uint64 // the index of the snapshot that is on its way to the member, or 0
	silent   uint64 // ticks since the member's last message
}

// New creates a follower from its storage.
//
//lab:given
func New(cfg raft.Config, storage raft.Storage) (peer.Raft, error) {
	hard, conf, err := storage.InitialState()
	if err != nil {
		return nil, fmt.Errorf("read the state: %w", err)
	}
	log, err := readLog(storage)
	if err != nil {
		return nil, fmt.Errorf("read the log: %w", err)
	}
	n := &Node{id: cfg.ID, cfg: cfg, storage: storage, conf: conf, term: hard.Term, log: log}
	n.commit, n.delivered, n.applied = log.base, log.base, log.base
	if hard.Vote != 0 || hard.Commit > log.base {
		n.restore(hard, max(cfg.Applied, log.base))
	}
	n.resetTimer()
	n.out = output{hard: n.hardState(), role: n.roleState(), durableTerm: n.term}
	return n, nil
}

// Tick passes one unit of time.
//
//lab:given
func (n *Node) Tick() {
	n.elapsed++
	if n.role != raft.Leader {
		n.tickElection()
		return
	}
	for _, id := range n.peers() {
		n.progress[id].silent++
	}
	if slices.Contains(n.conf.Voters, n.transfer.to) {
		n.transfer.elapsed++
		n.tickTransfer()
	} else {
		n.transfer = transfer{} // there is none, or its target has lost its vote
	}
	n.tickLeader()
}

// Step handles a message from another member. The handlers see only messages of the
// node's own term, and responses only in the role that asked.
//
//lab:given
func (n *Node) Step(m *eraftpb.Message) error {
	if !n.checkTerm(m) {
		return nil
	}
	switch m.MsgType {
	case eraftpb.MessageType_MsgRequestVote:
		n.onRequestVote(m)
	case eraftpb.MessageType_MsgRequestVoteResponse:
		if n.role == raft.Candidate {
			n.onVoteResponse(m)
		}
	case eraftpb.MessageType_MsgHeartbeat:
		if m.Commit > n.log.lastIndex() { // the store replaces a replica whose disk has lost entries
			return &raft.LogLost{Peer: n.id, Acknowledged: m.Commit, Last: n.log.lastIndex()}
		}
		n.onHeartbeat(m)
	case eraftpb.MessageType_MsgHeartbeatResponse:
		if p := n.heardFrom(m.From); p != nil {
			n.onHeartbeatResponse(m, p)
		}
	case eraftpb.MessageType_MsgAppend:
		n.onAppend(m)
	case eraftpb.MessageType_MsgAppendResponse:
		if p := n.heardFrom(m.From); p != nil {
			n.onAppendResponse(m, p)
		}
	case eraftpb.MessageType_MsgSnapshot:
		n.onSnapshot(m)
	case eraftpb.MessageType_MsgTimeoutNow:
		if _, ok := any(n).(peer.Transferrer); ok { // from lab 2e on
			n.onTimeoutNow()
		}
	}
	return nil
}

// heardFrom ends a member's silence and returns its progress. It returns nil if this node
// does not lead or id is not a member.
//
//lab:given
func (n *Node) heardFrom(id uint64) *progress {
	p := n.progress[id]
	if n.role != raft.Leader || p == nil {
		return nil
	}
	p.silent = 0
	return p
}

// resetProgress gives a new leader a progress for every member: nothing is known to match,
// and the next append begins after the present end of the log.
//
//lab:given
func (n *Node) resetProgress() {
	n.progress = map[uint64]*progress{n.id: {match: n.log.durable}}
	for _, id := range n.peers() {
		n.progress[id] = &progress{next: n.log.lastIndex() + 1}
	}
}

// Status returns the node's state.
//
//lab:given
func (n *Node) Status() raft.Status {
	s := raft.Status{
		ID: n.id, Term: n.term, Vote: n.vote, Role: n.role, Leader: n.leader,
		Committed: n.commit, Applied: n.applied, Durable: n.log.durable,
		FirstIndex: n.log.base + 1, LastIndex: n.log.lastIndex(),
	}
	if n.role != raft.Leader {
		return s
	}
	for _, id := range n.members() {
		p := n.progress[id]
		s.Progress = append(s.Progress, raft.MemberStatus{
			ID: id, Learner: !n.isVoter(id), Match: p.match, Next: p.next, Silent: p.silent, PendingSnapshot: p.snapshot,
		})
	}
	return s
}
