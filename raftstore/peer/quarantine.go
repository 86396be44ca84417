package peer

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A peer is quarantined at its start (old_copy.go, QuarantineMark) or for one of three
// causes:
//
//   - Its log has lost acknowledged entries (loseLog), so its votes and acknowledgements
//     cannot be trusted. It still applies the entries that it knows to be committed: a
//     split among them may have created healthy replicas, which only that entry restores
//     after a crash.
//   - The group has committed different entries than this peer (keep). The other members
//     have lost acknowledged entries, and this peer may hold the only copy. It still
//     applies, too.
//   - It cannot apply the next entry (halt): its snapshot file is damaged, or the source
//     of its merge is missing.
//
// A quarantined peer exchanges no Raft messages, unless it is an old copy that campaigns
// (old_copy.go). Other regions are not affected. The store reports the replica and the
// scheduler replaces it; it is then removed like any other (destroy.go).
//
// A kept replica ignores its removal until an operator discards it (Discard). It keeps
// its log, its rows and its key range: the store accepts no overlapping replica, and no
// merge takes the range over.

// fault describes why a peer was quarantined; it is zero for a healthy peer. The causes
// can coincide, and they still matter after the peer is merged or removed.
type fault struct {
	reason  string
	halted  bool // the peer can apply no more entries
	kept    bool // the replica stays until an operator discards it
	oldCopy bool // the store's disk is an older copy

	candidacy candidacy // of an older copy
}

// quarantine takes this peer out of its group and suppresses its unsent Raft messages.
// The caller writes QuarantineMark if the state must survive a restart.
func (p *Peer) quarantine(why error, out *Output) {
	p.fallSilent(why.Error(), out)
	out.Quarantined = append(out.Quarantined, Rejection{Region: p.region.Id, Err: why})
}

// fallSilent is quarantine without the report of a fault.
func (p *Peer) fallSilent(reason string, out *Output) {
	if a := p.snapshots.arrived; a != nil && a.shown {
		p.fault.halted = true // Raft's log now begins at a snapshot that will not be installed
	}
	p.become(quarantined)
	p.fault.reason = reason
	p.leaveGroup(out)
	p.releaseArrived(out)
	p.endSending(out)
	p.Stop(&region.NotLeader{Region: p.region.Id}, "the replica on this store was quarantined")
}

// QuarantineMark is the log store mark that holds the reason for a replica's quarantine.
const QuarantineMark byte = 4

// KeepMark is the log store mark of a quarantined replica that stays until an operator
// discards it.
const KeepMark byte = 6

// Discard lets a kept replica be removed like any other quarantined replica.
type Discard struct{ Reply apply.Reply }

func (*Discard) peerMsg() {}

// NotKept is the error of a Discard for a replica that is not kept.
type NotKept struct{ Region uint64 }

func (e *NotKept) Error() string {
	return fmt.Sprintf("region %d: the replica on this store is not kept, so it cannot be discarded", e.Region)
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

// keep quarantines a peer whose committed entries differ from the group's.
func (p *Peer) keep(forked *raft.Forked, out *Output) {
	p.fault.kept = true
	out.Group.SetState(p.region.Id, QuarantineMark, []byte(forked.Error()))
	out.Group.SetState(p.region.Id, KeepMark, []byte{1})
	p.quarantine(forked, out)
	p.takeTail(func(e *eraftpb.Entry) bool { return !apply.OnlyWrites(e) })
	if p.merge.claim != nil {
		p.failClaim(forked, out)
	}
}

// takeTail makes a kept or a dissolving replica apply the end of its log, up to the first entry for
// which stop is true. No leader will send the commit index of these entries. Their writes may have
// been acknowledged, and an operator will look for them in the rows.
func (p *Peer) takeTail(stop func(*eraftpb.Entry) bool) {
	known, s := p.raft.Committed(), p.raft.Status()
	if s.Durable != s.LastIndex || s.LastIndex != p.log.LastIndex() {
		return // a part is being replaced
	}
	tail, err := p.entriesAfter(known, s.LastIndex)
	if err != nil {
		return
	}
	if other := slices.IndexFunc(tail, stop); other >= 0 {
		tail = tail[:other]
	}
	_ = p.learn(known, tail) // on an error the rows stay at the known commit index
}

// loseLog quarantines a peer whose log lacks acknowledged entries.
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

// outputQuarantined writes the log and applies committed entries. It sends nothing but the vote
// requests of an old copy that campaigns.
func (p *Peer) outputQuarantined(out *Output) {
	for !p.fault.halted && out.Err == nil && p.raft.HasReady() {
		rd := p.raft.Ready()
		if rd.Err != nil {
			out.Err = p.unreadable(rd.Err)
			return
		}
		p.write(&rd, out)
		if p.campaigns() {
			out.Messages = p.envelop(out.Messages, rd.Messages, out)
			out.AfterSync = p.envelop(out.AfterSync, rd.MessagesAfterSync, out)
		}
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
	p.tickCandidacy()
	p.gc.onTick(m.Durable)
	p.forgetIntent(m.Durable, out)
	p.tickMerge(out)
	if p.gc.due(p.config.LogGCTicks) {
		p.collectLog(out)
	}
}
