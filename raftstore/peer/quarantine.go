package peer

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A peer goes out of service in one of three ways, or is from the start (old_copy.go):
//
//   - Its log has lost what it had promised to keep (loseLog): no vote and no
//     acknowledgement of it counts any more. What it knows to be committed is right,
//     and it goes on applying that: a split among it may have made regions whose
//     replicas here are well, and which a crash brings back only in this way.
//   - The others have committed something else where it has committed its own (keep):
//     they have lost what they had promised to keep, and it may have the only copy. It
//     goes on applying, too.
//   - It cannot apply what comes next (halt): the file of its snapshot is damaged, or
//     the source of its merge is not here.
//
// It says nothing to the other members from there on, and hears nothing. The rest of
// the store is not concerned. The store reports it, so that the replica is replaced;
// it goes like any other one that was removed (destroy.go), and asks whether it was.
//
// Only a replica that is kept does not go. Whoever removes it, it stays with its log and
// its rows, and its keys are taken on this store: nothing else that has any of them comes
// here, and no merge takes them over. That ends when an operator gives it up (Discard).

// fault describes why a peer was quarantined; it is zero for a healthy peer. The causes
// can coincide, and they still matter after the peer is merged or removed.
type fault struct {
	reason  string
	halted  bool // the peer can apply no more entries
	kept    bool // the replica stays until an operator discards it
	oldCopy bool // the store's disk is an older copy
}

// quarantine takes this peer out of service; what it was about to say in this round
// is not said. What the log has lost stays lost over a restart: loseLog marks it.
func (p *Peer) quarantine(why error, out *Output) {
	if a := p.snapshots.arrived; a != nil && a.shown {
		p.fault.halted = true // Raft's log begins at it, and nothing else does
	}
	p.become(quarantined)
	p.fault.reason = why.Error()
	p.leaveGroup(out)
	p.releaseArrived(out)
	p.endSending(out)
	p.Stop(&region.NotLeader{Region: p.region.Id}, "the replica on this store has lost a part of its log")
	out.Quarantined = append(out.Quarantined, Rejection{Region: p.region.Id, Err: why})
}

// QuarantineMark is the region's mark in the log store that says why its replica is
// out of service.
const QuarantineMark byte = 4

// KeepMark is the region's mark in the log store that says that its replica, which is out
// of service, must stay until an operator gives it up.
const KeepMark byte = 6

// Discard gives up a replica that is kept: it goes like any other that is out of service.
type Discard struct{ Reply apply.Reply }

func (*Discard) peerMsg() {}

// NotKept refuses to give up a replica that is not kept.
type NotKept struct{ Region uint64 }

func (e *NotKept) Error() string {
	return fmt.Sprintf("region %d: its replica here is not one that waits for an operator", e.Region)
}

func (p *Peer) onDiscard(m *Discard, out *Output) {
	if !p.fault.kept {
		m.Reply.Answer(&NotKept{p.region.Id})
		return
	}
	p.fault.kept = false
	out.Group.SetState(p.region.Id, KeepMark, nil)
	p.silence = p.config.StaleTicks - 1 // so that it asks at the next tick whether it was removed
	p.replaceView()
	m.Reply.Answer(nil)
}

// keep quarantines a peer that has committed what the others have not.
func (p *Peer) keep(forked *raft.Forked, out *Output) {
	p.fault.kept = true
	out.Group.SetState(p.region.Id, QuarantineMark, []byte(forked.Error()))
	out.Group.SetState(p.region.Id, KeepMark, []byte{1})
	p.quarantine(forked, out)
	p.takeTail()
	if p.merge.claim != nil {
		p.failClaim(forked, out)
	}
}

// takeTail has a replica that is kept apply the writes at the end of its log. After a power
// cut it does not know of the last ones that they are committed, and nobody will tell it;
// but they may have been acknowledged, and who looks for them looks at its rows.
func (p *Peer) takeTail() {
	known, s := p.raft.Committed(), p.raft.Status()
	if s.Durable != s.LastIndex || s.LastIndex != p.log.LastIndex() {
		return // a part is being replaced
	}
	tail, err := p.entriesAfter(known, s.LastIndex)
	if err != nil {
		return
	}
	if other := slices.IndexFunc(tail, func(e *eraftpb.Entry) bool { return !apply.OnlyWrites(e) }); other >= 0 {
		tail = tail[:other]
	}
	_ = p.learn(known, tail) // refused: the rows are as of what is known
}

// loseLog quarantines a peer whose log was seen to lack what it had acknowledged.
func (p *Peer) loseLog(lost *raft.LogLost, out *Output) {
	if p.promises() {
		out.Group.SetState(p.region.Id, QuarantineMark, []byte(lost.Error()))
	}
	p.quarantine(lost, out)
}

// halt quarantines a peer that can apply nothing more.
func (p *Peer) halt(why error, out *Output) {
	p.fault.halted = true
	if p.isRemoved() {
		p.maybeDestroy(out)
		return
	}
	if p.state == active {
		p.quarantine(why, out)
	}
	if p.merge.claim != nil {
		p.failClaim(why, out)
	}
}

// outputQuarantined has applied what a peer out of service knows to be committed.
func (p *Peer) outputQuarantined(out *Output) {
	for !p.fault.halted && out.Err == nil && p.raft.HasReady() {
		rd := p.raft.Ready()
		if rd.Err != nil {
			out.Err = p.unreadable(rd.Err)
			return
		}
		p.write(&rd, out)
		if len(rd.Committed) > 0 {
			p.handToApply(rd.Committed, out)
		}
	}
	if p.fault.kept {
		p.writeHardState(out) // nothing else will
	}
}

func (p *Peer) tickQuarantined(m Tick, out *Output) {
	if !p.fault.kept {
		p.tickSilence(out)
	}
	p.gc.onTick(m.Durable)
	p.forgetIntent(m.Durable, out)
	p.tickMerge(out)
	if p.gc.due(p.config.LogGCTicks) {
		p.collectLog(out)
	}
}
