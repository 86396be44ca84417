package raft

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft/tracker"
)

// append gives an entry its place and keeps it until it is durable. Nothing is
// sent: Ready broadcasts once for everything appended since the last one.
func (n *Node) append(e *eraftpb.Entry) {
	e.Term, e.Index = n.term, n.log.lastIndex()+1
	n.log.appendOne(e)
	n.leading.uncommittedBytes += payload(e)
}

// payload returns the bytes that count against MaxUncommittedBytes. A leader's empty
// entry has none, so it is always allowed.
func payload(e *eraftpb.Entry) uint64 { return uint64(len(e.Data) + len(e.Context)) }

// propose appends an entry for the caller.
func (n *Node) propose(e *eraftpb.Entry) (index, term uint64, err error) {
	if n.role != Leader {
		return 0, 0, ErrNotLeader
	}
	if to := n.leading.transfer.to; to != 0 {
		return 0, 0, &Transferring{Peer: n.id, To: to}
	}
	if n.forced() && e.EntryType == eraftpb.EntryType_EntryNormal && !n.cfg.ProposeWhileForced {
		return 0, 0, ErrForced
	}
	have, more := n.leading.uncommittedBytes, payload(e)
	if n.tracker.Get(n.id) == nil || (have > 0 && more > 0 && have+more > limit(n.cfg.MaxUncommittedBytes)) {
		return 0, 0, ErrProposalDropped
	}
	n.stayAwake()
	n.append(e)
	return e.Index, e.Term, nil
}

// releaseUncommitted takes delivered entries off the cap. Entries of earlier terms were
// never on it.
func (n *Node) releaseUncommitted(entries []*eraftpb.Entry) {
	if n.role != Leader {
		return
	}
	for _, e := range entries {
		if e.Term == n.term {
			n.leading.uncommittedBytes -= payload(e)
		}
	}
}

// onPersisted moves the leader's own match to its durable index.
func (n *Node) onPersisted() {
	if n.role != Leader {
		return
	}
	if self := n.tracker.Get(n.id); self != nil {
		self.Match = n.log.durable()
		self.Next = n.log.lastIndex() + 1
		n.advanceCommit()
	}
}

// advanceCommit commits the entries that a quorum has durably. Entries of earlier terms
// are committed only together with one of this term: counting replicas of an older entry
// proves nothing, since a node that lacks it may still be elected.
func (n *Node) advanceCommit() {
	if reached := n.tracker.Committed(); reached >= n.leading.firstIndex {
		n.log.commitTo(reached)
		n.answerReads()
	}
}

// committedInTerm reports whether this leader's commit index covers everything that was
// ever acknowledged to a client.
func (n *Node) committedInTerm() bool { return n.log.committed >= n.leading.firstIndex }

func (n *Node) tickLeader() {
	n.heartbeatElapsed++
	if n.heartbeatElapsed >= n.cfg.HeartbeatTicks {
		n.heartbeatElapsed = 0
		n.leading.rounds.wanted = true
		n.leading.syncPoint = max(n.leading.syncPoint, n.log.committed)
	}
	n.tickTransfer()
	if !n.cfg.CheckQuorum {
		return
	}
	if self := n.tracker.Get(n.id); self != nil {
		self.ActiveTick = n.clock
	}
	if heard := n.tracker.ActiveTick(); heard < n.clock && n.clock-heard >= uint64(n.cfg.ElectionTicks) {
		n.becomeFollower(n.term, 0)
	}
}

// stepLeader takes the answers of followers.
func (n *Node) stepLeader(m *eraftpb.Message) error {
	if n.role != Leader {
		return nil // to an earlier leadership, which ended in this term
	}
	p := n.tracker.Get(m.From)
	if p == nil {
		return n.refuse(m, "not a member")
	}
	if m.MsgType == eraftpb.MessageType_MsgHeartbeatResponse {
		return n.onHeartbeatResponse(p, m)
	}
	return n.onAppendResponse(p, m)
}

func (n *Node) onAppendResponse(p *tracker.Progress, m *eraftpb.Message) error {
	if m.Index > n.log.lastIndex() {
		return n.refuse(m, "index %d is beyond our last %d", m.Index, n.log.lastIndex())
	}
	p.ActiveTick = n.clock
	if m.Reject {
		// The hint skips the follower's entries that cannot match; its term lets the leader skip
		// its own.
		hint := m.RejectHint
		if m.LogTerm > 0 {
			hint, _ = n.log.agreement(min(hint, n.log.lastIndex()), m.LogTerm)
		}
		p.Rejected(m.Index, hint)
		return nil
	}
	if p.Accepted(m.Index, n.clock) {
		if p.State == tracker.Snapshot && p.Match+1 >= n.log.firstIndex() {
			p.BecomeReplicate()
		}
		n.confirmAppendRound(p) // before advanceCommit, which delivers the confirmed reads
		n.advanceCommit()
		if p.ID == n.leading.transfer.to {
			n.maybeAskToCampaign()
		}
	}
	return nil
}

func (n *Node) onHeartbeatResponse(p *tracker.Progress, m *eraftpb.Message) error {
	round, _ := DecodeRound(m.Context)
	if round > n.leading.rounds.sent {
		return n.refuse(m, "round %d was not sent yet, the newest is %d", round, n.leading.rounds.sent)
	}
	p.ActiveTick = n.clock
	switch {
	case round == 0:
		n.stayAwake() // a sleeping follower wakes its leader
	case m.Index == n.log.lastIndex():
		n.onAsleep(p, round)
	}
	if p.Match < n.log.lastIndex() {
		p.Overdue(n.clock, uint64(n.cfg.HeartbeatTicks))
	}
	if round > p.Round {
		p.Round = round
		n.answerReads()
		n.maybePart()
	}
	return nil
}

// awaits implements Awaits.
func (n *Node) awaits() (disk, followers bool) {
	if n.role != Leader {
		return n.role != Follower, false
	}
	last := n.log.lastIndex()
	followers = n.log.committed < last || n.leading.transfer.to != 0
	for _, p := range n.tracker.Members() {
		followers = followers || p.ID != n.id && (p.State != tracker.Replicate || p.Next <= last)
	}
	return n.log.durable() < last && n.tracker.CommittedWith(n.id, last) > n.log.committed, followers
}

// owesAppend reports whether replicate would send to the member.
func (n *Node) owesAppend(p *tracker.Progress) bool {
	if p.ID == n.id || p.Paused() || n.log.failed != nil {
		return false
	}
	return p.State == tracker.Probe || p.Nudge || p.Next <= n.log.lastIndex()
}

// replicate sends a member all that the window lets through. The commit index
// travels along; it is never broadcast for its own sake, because the next append
// or the next heartbeat carries it.
func (n *Node) replicate(p *tracker.Progress) {
	for n.owesAppend(p) && n.sendAppend(p) {
	}
}

// sendAppend sends one append, or the snapshot that has to go before it. It
// returns false when nothing could be sent.
func (n *Node) sendAppend(p *tracker.Progress) bool {
	before := p.Next - 1
	beforeTerm, err := n.log.term(before)
	if err != nil {
		return n.sendSnapshot(p)
	}
	var entries []*eraftpb.Entry
	if last := n.log.lastIndex(); p.Next <= last && !p.OnlyEmpty() {
		if entries, err = n.log.slice(p.Next, last+1, limit(n.cfg.MaxMessageBytes)); err != nil {
			return n.sendSnapshot(p)
		}
	}
	n.send(&eraftpb.Message{
		MsgType: eraftpb.MessageType_MsgAppend, To: p.ID,
		Index: before, LogTerm: beforeTerm, Entries: entries, Commit: n.log.committed,
	})
	var bytes uint64
	if n.cfg.MaxInflightBytes > 0 {
		bytes = size(entries)
	}
	p.Sent(before+uint64(len(entries)), bytes, n.clock)
	return true
}

// sendSnapshot sends a snapshot instead of entries that are no longer there.
func (n *Node) sendSnapshot(p *tracker.Progress) bool {
	if n.log.failed != nil {
		return false
	}
	// Wait for a sign of life: a snapshot is expensive.
	alive := n.clock-p.ActiveTick < uint64(n.cfg.ElectionTicks)
	var s *eraftpb.Snapshot
	if alive {
		var err error
		if s, err = n.log.storage.Snapshot(n.log.firstIndex()-1, p.ID); n.log.answer(err) != nil {
			s = nil
		}
	}
	if s.GetMetadata().GetIndex() == 0 {
		p.BecomeProbe()
		p.Sent(0, 0, n.clock) // asked again when the member is overdue
		return false
	}
	p.BecomeSnapshot(s.Metadata.Index)
	n.send(&eraftpb.Message{MsgType: eraftpb.MessageType_MsgSnapshot, To: p.ID, Snapshot: s})
	return true
}
