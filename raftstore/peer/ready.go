package peer

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Output passes waiting proposals and reads to Raft, and adds all of Raft's pending work
// to out. now must not be later than the moment the messages are sent.
func (p *Peer) Output(now time.Duration, out *Output) {
	out.Counters.Turns++
	if p.mayAcceptOldCopy() && p.raft.Role() == raft.Leader {
		p.acceptOldCopy(out)
	}
	switch p.state {
	case active:
		p.outputActive(now, out)
	case quarantined:
		p.outputQuarantined(out)
	}
	p.hurry(out)
	p.publish()
}

func (p *Peer) outputActive(now time.Duration, out *Output) {
	p.answerSleeping(now, out)
	for out.Err == nil {
		// Again after every Ready: it may have made room for waiting requests, and nothing else
		// may come that would wake this peer.
		p.finishRollCall(out)
		p.proposeWaiting(out)
		p.askReadIndex(out)
		if !p.raft.HasReady() {
			break
		}
		p.takeReady(now, p.raft.Ready(), out)
	}
	p.lease.Open = p.leads() && p.appliedTerm == p.role.Term && p.damaged == "" && p.raft.GrantsLeases()
	p.lease.OnApplied(p.appliedIndex)
	p.reportTransfer(out.Stores)
	if p.reports.now && p.leads() && !p.awaitsFollowers() {
		p.heartbeat(out)
	}
	p.settleArrived(out)
	p.askForView(out)
	p.answerReads(out)
	p.watchLeader(out.Stores)
	if p.Asleep() {
		p.writeHardState(out) // no other write will have the last commit index before long
	}
}

// proposeWaiting puts waiting commands into entries, as few as possible. At the limit of
// entries in flight, the rest waits and shares the next entry. During a transfer all
// commands wait.
func (p *Peer) proposeWaiting(out *Output) {
	for len(p.proposals.waiting) > 0 && p.mayPropose(out.Stores) && !p.transferring() {
		p.refuseStale(out)
		commands, bytes, ops := p.proposals.take(p.config.MergedEntryBytes, p.config.MergedEntryOps)
		if len(commands) == 0 {
			return
		}
		data := commands[0].Entry
		if len(commands) > 1 {
			data = apply.AppendWrites(make([]byte, 0, apply.EntryOverhead+bytes), len(commands), ops)
			for _, c := range commands {
				data = apply.AppendJoined(data, c.Entry, c.Ops)
			}
		}
		index, term, err := p.raft.Propose(data, nil)
		if err != nil && errors.As(err, new(*raft.Transferring)) { // since this round, so no Ready has said it yet
			p.proposals.waiting = slices.Concat(commands, p.proposals.waiting)
			return
		}
		if err != nil {
			refused := p.refusal(err)
			out.Counters.Refused += uint64(len(commands))
			for _, c := range commands {
				c.Reply.Answer(refused)
			}
			continue
		}
		p.proposals.place(index, term, commands)
		p.offerRound()
		out.Counters.Proposals += uint64(len(commands))
		out.Counters.Proposed++
	}
}

// refuseStale rejects the waiting commands that are bound to another term, or that would leave a gap
// in their chain.
func (p *Peer) refuseStale(out *Output) {
	term := p.raft.Term()
	kept := p.proposals.waiting[:0]
	for _, c := range p.proposals.waiting {
		follows := c.Link.IsNext() || slices.ContainsFunc(kept, func(w *Propose) bool { return c.Link.Follows(w.Link) })
		if c.Term != 0 && c.Term != term || !follows {
			out.Counters.Refused++
			c.Reply.Answer(&region.StaleCommand{Region: p.region.Id, Term: c.Term})
			continue
		}
		kept = append(kept, c)
	}
	p.proposals.waiting = kept
}

// refusal translates an error of Raft into an error for the client.
func (p *Peer) refusal(err error) error {
	switch {
	case errors.Is(err, raft.ErrNotLeader), errors.Is(err, raft.ErrNoLeader):
		return &region.NotLeader{Region: p.region.Id, Leader: region.PeerByID(p.region, p.raft.Leader())}
	case errors.As(err, new(*raft.Transferring)):
		return &region.Busy{Region: p.region.Id, Reason: "leadership is being transferred"}
	case errors.Is(err, raft.ErrForced):
		return &region.Recovering{Region: p.region.Id}
	case errors.Is(err, raft.ErrProposalDropped):
		return &region.Busy{Region: p.region.Id, Reason: "too many uncommitted writes"}
	}
	final := errors.Is(err, raft.ErrLeaderLeaves) || errors.Is(err, errUnsupported) ||
		errors.As(err, new(*raft.BadConfChange)) || errors.As(err, new(*raft.BadTransfer))
	return &region.Refused{Region: p.region.Id, Why: err.Error(), Final: final}
}

// askReadIndex starts a round for all waiting reads, or to learn the commit index.
func (p *Peer) askReadIndex(out *Output) {
	if !p.reads.Any() || !p.reads.NeedsRound(p.raft.Committed(), p.log.LastIndex()) || p.reads.Rounds() >= p.config.InflightReads {
		return
	}
	ctx := p.reads.Begin()
	if err := p.raft.FollowerRead(ctx); err != nil { // on a leader that is ReadIndex
		p.refuseReads(p.refusal(err))
		return
	}
	out.Counters.ReadRounds++
}

func (p *Peer) answerReads(out *Output) {
	for _, reply := range p.reads.Ready(p.appliedIndex) {
		out.Counters.Reads++
		reply.AnswerRead(p.view, nil)
	}
}

// refuseReads answers all reads with err.
func (p *Peer) refuseReads(err error) {
	for _, reply := range p.reads.Clear() {
		reply.AnswerRead(nil, err)
	}
}

// takeReady spreads a Ready over the output.
func (p *Peer) takeReady(now time.Duration, rd raft.Ready, out *Output) {
	if rd.Err != nil {
		out.Err = p.unreadable(rd.Err)
		return
	}
	if rd.Role != nil {
		p.onRole(rd.Role, out)
	}
	p.lease.OnSent(rd.SentRound, now)
	p.lease.OnConfirmed(rd.ConfirmedRound)

	p.write(&rd, out)
	out.Messages = p.envelop(out.Messages, rd.Messages, out)
	out.AfterSync = p.envelop(out.AfterSync, rd.MessagesAfterSync, out)
	out.Counters.Messages += uint64(len(rd.Messages) + len(rd.MessagesAfterSync))

	if len(rd.Committed) > 0 {
		p.handToApply(rd.Committed, out)
	}
	for _, r := range rd.Reads {
		p.reads.OnConfirmed(r.Context, r.Index)
	}
}

func (p *Peer) unreadable(err error) error {
	return errors.Wrapf(err, "region %d: peer %d", p.region.Id, p.self.Id)
}

// write adds a Ready's writes to the round's log group. A change of the commit index
// alone waits for the next write, because it can be recovered.
func (p *Peer) write(rd *raft.Ready, out *Output) {
	p.unwritten = p.unwritten || rd.HardState != nil
	if !rd.MustSync {
		return
	}
	if rd.Snapshot != nil {
		p.beginInstall(rd, out)
	}
	if !p.promises() {
		p.raft.Persisted(rd.Number) // nothing counts on it, so nothing is written
		return
	}
	p.writeHardState(out)
	if n := len(rd.Entries); n > 0 {
		out.Group.Append(p.region.Id, rd.Entries)
		out.Counters.Entries += uint64(n)
		p.lastIndex = rd.Entries[n-1].Index
		p.noteEventful(rd.Entries)
	}
	out.Persisted = append(out.Persisted, Mark{Region: p.region.Id, Number: rd.Number})
}

// writeHardState writes the hard state if it has changed, so that the commit index
// survives a crash.
func (p *Peer) writeHardState(out *Output) {
	if p.unwritten {
		hard := p.raft.HardState()
		out.Group.SetHardState(p.region.Id, &hard)
		p.unwritten = false
	}
}

// handToApply passes committed entries and their replies to apply.
func (p *Peer) handToApply(entries []*eraftpb.Entry, out *Output) {
	task := &apply.Entries{Region: p.region.Id, Entries: entries}
	if len(p.proposals.placed) > 0 {
		for _, e := range entries {
			if replies := p.proposals.settle(e); replies != nil {
				task.Waiters = append(task.Waiters, apply.Waiter{Index: e.Index, Replies: replies})
			}
		}
	}
	p.handedIndex = entries[len(entries)-1].Index
	p.delay(task)
	out.Apply = append(out.Apply, task)
	out.Counters.Committed += uint64(len(entries))
}

// onRole handles a change of role, term or leader. Proposals that are not in the log yet
// are redirected to the new leader; the others keep waiting.
func (p *Peer) onRole(r *raft.RoleState, out *Output) {
	before := p.role
	p.role = *r
	if before.Forced {
		p.snapshots.forcedUntil = p.appliedIndex

		// No other member could tell this peer again that the demotion is committed. After a crash
		// without the commit index, the region would need its lost voters once more.
		p.writeHardState(out)
	}
	p.successor = p.successorAfter(before)
	p.lease.Withdraw()
	if !p.leads() {
		p.merge.stopLeading()
	}
	p.sleep = sleep{}
	p.replaceView()
	notLeader := &region.NotLeader{Region: p.region.Id, Leader: p.view.likelyLeader()}
	if !p.leads() {
		p.proposals.refuseWaiting(notLeader)
		p.endSending(out)
	}
	if !p.leads() || before.Term != r.Term {
		p.dropCheck(out)
	}
	if !r.KeepsReads(before) {
		p.refuseReads(notLeader) // Raft has dropped them
	}
	if p.leads() && before.Role != r.Role {
		p.notices.onLeading(p.raft.Status().LastIndex)
		p.estimate.onLeading(p.config)
		p.reports.wait = reviewTicks
	}
	p.reports.asked = true
	if r.Role == before.Role && r.Term == before.Term && r.Leader == before.Leader {
		return // only Transferee or Forced has changed
	}
	out.Roles = append(out.Roles, RoleChange{Region: p.region.Id, Peer: p.self.Id, Role: r.Role, Before: before.Role, Term: r.Term, Leader: r.Leader})
}

// leaveGroup makes this peer a follower without a leader. It takes no part in its group
// from now on, so Raft will not report the change of role.
func (p *Peer) leaveGroup(out *Output) {
	led := p.leads()
	p.role = raft.RoleState{Role: raft.Follower, Term: p.raft.Term()}
	p.lease.Withdraw()
	p.replaceView()
	if led {
		out.Roles = append(out.Roles, RoleChange{Region: p.region.Id, Peer: p.self.Id, Role: raft.Follower, Before: raft.Leader, Term: p.role.Term})
	}
}

// envelop addresses messages. Snapshots go another way.
func (p *Peer) envelop(to []*raft_serverpb.RaftMessage, messages []*eraftpb.Message, out *Output) []*raft_serverpb.RaftMessage {
	for _, m := range messages {
		target := region.PeerByID(p.region, m.To)
		if target == nil {
			target = p.contacts.Find(m.To)
		}
		if target == nil {
			continue // has left the region
		}
		enveloped := p.address(target)
		enveloped.Message = m
		if firstHeartbeat(m) || m.MsgType == eraftpb.MessageType_MsgRequestPreVote && p.stranded() {
			enveloped.StartKey, enveloped.EndKey = p.region.StartKey, p.region.EndKey
		}
		if committed := p.raft.Committed(); m.MsgType == eraftpb.MessageType_MsgHeartbeat && m.Commit < committed {
			enveloped.ExtraCtx = binary.BigEndian.AppendUint64(nil, committed)
		}
		if m.MsgType == eraftpb.MessageType_MsgSnapshot {
			p.sendSnapshot(enveloped, out)
			continue
		}
		to = append(to, enveloped)
	}
	return to
}

// LeaderCommitted returns the leader's commit index when it sent m, or 0 if m does not
// carry it. Appends carry it. So do heartbeats to a lagging follower, which gets no
// appends while it needs a snapshot.
func LeaderCommitted(m *raft_serverpb.RaftMessage) uint64 {
	switch {
	case m.Message.MsgType == eraftpb.MessageType_MsgAppend:
		return m.Message.Commit
	case m.Message.MsgType == eraftpb.MessageType_MsgHeartbeat && len(m.ExtraCtx) == 8:
		return binary.BigEndian.Uint64(m.ExtraCtx)
	}
	return 0
}

// address returns the envelope of a message.
func (p *Peer) address(to *metapb.Peer) *raft_serverpb.RaftMessage {
	return &raft_serverpb.RaftMessage{RegionId: p.region.Id, FromPeer: p.self, ToPeer: to, RegionEpoch: p.region.RegionEpoch}
}
