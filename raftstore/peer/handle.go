package peer

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Handle processes one message. Its effects go to out, now or in the next call of Output.
func (p *Peer) Handle(m Msg, out *Output) {
	if !p.handles(m) {
		p.drop(m, out)
		return
	}
	switch m := m.(type) {
	case *Propose:
		p.onPropose(m, out)
	case *ProposeAdmin:
		p.onProposeAdmin(m, out)
	case *Read:
		p.onRead(m, out)
	case RaftMessage:
		p.onRaftMessage(m, out)
	case Compact:
		p.onCompact(m, out)
	case Tick:
		p.onTick(m, out)
	case Persisted:
		p.raft.Persisted(m.Number)
		p.onPersisted(m.Number, out)
	case *Applied:
		p.onApplied(&m.Result, out)
	case *SnapshotBuilt:
		p.onSnapshotBuilt(m)
	case *SnapshotSent:
		p.onSnapshotSent(m)
	case *InstallFailed:
		p.halt(m.Err, out)
	case *SourceLost:
		p.halt(m.Err, out)
	case *MergeOffer:
		p.onMergeOffer(m, out)
	case MergeAnswer:
		p.onMergeAnswer(m, out)
	case *CommitMerge:
		p.onCommitMerge(m)
	case *Claim:
		p.onClaim(m, out)
	case WantRollback:
		p.onWantRollback(m)
	case Unreachable:
		p.onUnreachable(m.Store)
	case Report:
		p.reports.asked = true
		p.reports.now = p.reports.now || p.Asleep() // no tick will come
	case *CommandRejected:
		p.onCommandRejected(m)
	case Measured:
		p.onMeasured(m)
	case Tombstone:
		p.onTombstone(m, out)
	case Stranger:
		p.onStranger(m)
	case Campaign:
		p.raft.Campaign()
	case *ForceLead:
		p.onForceLead(m)
	case *Dissolve:
		p.onDissolve(m, out)
	case *Discard:
		p.onDiscard(m, out)
	case Nap:
		p.onNap(m, out)
	case StoreChanged:
		p.onStoreChanged(m)
	case CheckConsistency:
		p.onCheckConsistency(out)
	case *Hashed:
		p.onHashed(m, out)
	case *HashReport:
		p.onHashReport(m, out)
	}
}

func (p *Peer) onPropose(m *Propose, out *Output) {
	if err := p.admit(m); err != nil {
		out.Counters.Refused++
		m.Reply.Answer(err)
		return
	}
	p.proposals.waiting = append(p.proposals.waiting, m)
}

// admit returns an error if a write cannot be proposed now. It takes the role from Raft,
// because the view dates from the last round.
func (p *Peer) admit(m *Propose) error {
	if err := p.current().Admit(m.Ref); err != nil {
		if !m.DuringRecovery || !errors.As(err, new(*region.Recovering)) {
			return err
		}
	}
	if m.Term != 0 && m.Term != p.raft.Term() {
		return &region.StaleCommand{Region: p.region.Id, Term: m.Term}
	}
	return nil
}

// current returns the view as of this moment, for the checks of a request.
func (p *Peer) current() *View {
	if p.raft.Role() == p.view.Role && p.raft.Term() == p.view.Term {
		return p.view
	}
	return &View{
		Self:   p.self,
		Region: p.region,
		Role:   p.raft.Role(),
		Term:   p.raft.Term(),
		Leader: region.PeerByID(p.region, p.raft.Leader()),
		Closed: p.merge.closed(),
		Forced: p.raft.Status().Lost != nil,

		Quarantined: p.view.Quarantined,
	}
}

func (p *Peer) onRead(m *Read, out *Output) {
	if err := p.current().AdmitRead(m.Ref); err != nil {
		out.Counters.Refused++
		m.Reply.AnswerRead(nil, err)
		return
	}
	p.reads.Add(m.Reply, m.Index, !m.Insist && p.leads() && p.raft.Quiesced())
}

func (p *Peer) onRaftMessage(m RaftMessage, out *Output) {
	if m.Message.GetMessage().GetMsgType() == eraftpb.MessageType_MsgSnapshot {
		p.onSnapshotMessage(m.Message, out)
		return
	}
	p.step(m.Message, out)
}

func (p *Peer) step(m *raft_serverpb.RaftMessage, out *Output) {
	if p.onMissedSplit(m, out) || !p.mayHear(m.GetMessage()) {
		return
	}
	p.noteSender(m.GetFromPeer())
	if m.GetMessage().GetMsgType() == eraftpb.MessageType_MsgTimeoutNow {
		p.reports.successor = true
	}
	if err := p.raft.Step(m.GetMessage()); err != nil {
		out.Counters.Rejected++
		var lost *raft.LogLost
		var forked *raft.Forked
		switch {
		case errors.As(err, &lost):
			p.loseLog(lost, out)
			return
		case errors.As(err, &forked):
			if a := p.snapshots.arrived; a != nil && a.message == m {
				a.shown = false // and Raft has not taken it
			}
			p.keep(forked, out)
			return
		}
		out.Rejections = append(out.Rejections, Rejection{Region: p.region.Id, Err: err})
	}
	p.noteTrust(m.GetMessage(), out.Stores)
}

func (p *Peer) onTick(m Tick, out *Output) {
	switch p.state {
	case active:
		p.tickActive(m, out)
	case quarantined:
		p.tickQuarantined(m, out)
	case removed, destroying:
		p.forgetIntent(m.Durable, out)
		p.maybeDestroy(out)
	}
}

func (p *Peer) tickActive(m Tick, out *Output) {
	if !p.awaitsElection() {
		p.raft.Tick()
		if call := p.proposals.rollCall; call != nil {
			call.ticks++
		}
	}
	if p.unwanted() {
		out.Lifecycle = append(out.Lifecycle, &Unwanted{Region: p.region.Id, Peer: p.self.Id})
	}
	p.sendNotices(out)
	p.tickSilence(out)
	p.tickStranded(out)
	p.abandonWithoutLeader()
	p.gc.onTick(m.Durable)
	p.forgetIntent(m.Durable, out)
	p.showSnapshot(out)
	p.reviewSending(out)
	p.tickMerge(out)
	p.tickCheck(out)
	if p.damaged != "" {
		p.yieldLeadership(p.nextSuccessor(), out.Stores)
	}
	if p.gc.due(p.config.LogGCTicks) {
		p.collectLog(out)
	}
	p.checkSplit(out)
	p.reports.wait = max(0, p.reports.wait-1)
	if p.leads() && !p.awaitsFollowers() && p.reports.due(p.config.RegionHeartbeatTicks, func() unhealthy { return p.unhealthy(out.Stores) }) {
		p.heartbeat(out)
	}
	p.maybeSleep(out)
}

func (p *Peer) onApplied(r *apply.Result, out *Output) {
	if r.Term != p.appliedTerm {
		p.setMergeBarrier()
	}
	p.appliedIndex, p.appliedTerm = r.Index, r.Term
	p.gc.flushed.OnApplied(r.Index, r.Sequence)
	p.estimate.add(r.Written)
	for _, c := range r.Changes {
		switch c := c.(type) {
		case *apply.Compacted:
			p.gc.onCompacted(c.Index)
		case *apply.ConfChanged:
			p.onConfChanged(c, out)
		case *apply.Installed:
			p.estimate.replace(Size{c.Bytes, c.Rows})
			p.onInstalled(c, r.Sequence, out)
		case *apply.Split:
			p.onSplit(c, out)
		case *apply.MergePrepared:
			p.onMergePrepared(c, out)
		case *apply.MergeRolledBack:
			p.onMergeRolledBack(c, out)
		case *apply.Merged:
			p.estimate.forget()
			p.onMerged(c, r.Sequence, out)
		case *apply.HashVerified:
			p.onHashVerified(c, out)
		}
		if reshapes(c) {
			p.shapedIndex = r.Index
		}
	}
	p.onMergeApplied()
	p.raft.AppliedTo(r.Index) // after the changes: Raft continues with the new configuration
	if p.isRemoved() {
		p.maybeDestroy(out)
	}
}

func (p *Peer) onUnreachable(store uint64) {
	if to := region.PeerOn(p.region, store); to != nil && to.Id != p.self.Id {
		p.raft.ReportUnreachable(to.Id)
	}
}
