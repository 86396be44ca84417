package peer

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// In the steady state a region only replicates plain writes, and nothing but the leader's clients
// waits for them. A peer then lets its owner put off work: a follower's committed entries, and
// routine messages. Both keep their order and wait for one tick at most. So the rules below decide
// only when something happens. A mistake in them costs time, and never safety.

// steady reports whether the peer is in the steady state.
func (p *Peer) steady() bool {
	return p.state == active && p.role.Leader != 0 && p.appliedTerm == p.role.Term && p.appliedIndex >= p.eventfulIndex &&
		len(p.proposals.waiting) == 0 && p.proposals.rollCall == nil && !p.reads.Any() &&
		!p.transferring() && !p.needsTicks() && !p.raft.Quiesced()
}

// noteEventful records the last of the new entries that is more than writes.
func (p *Peer) noteEventful(entries []*eraftpb.Entry) {
	for _, e := range entries {
		if !apply.OnlyWrites(e) {
			p.eventfulIndex = max(p.eventfulIndex, e.Index)
		}
	}
}

// offerRound lets the writes that were just proposed replace a heartbeat. Other entries do not, so
// that the followers hear of their commit no later than usual.
func (p *Peer) offerRound() {
	if node, native := p.raft.(*raft.Node); native && p.config.appendRounds() && p.appliedIndex >= p.eventfulIndex {
		node.OfferRound()
	}
}

// maxDelayed bounds the delayed entries of a region. It is well below the lag at which a starting
// store is not ready (kv/node).
const maxDelayed = 64

// delay lets a follower's task wait, as long as more entries follow it.
func (p *Peer) delay(t *apply.Entries) {
	t.CanWait = !p.leads() && len(t.Waiters) == 0 && p.handedIndex < p.lastIndex &&
		p.handedIndex-p.appliedIndex <= maxDelayed && p.steady()
	p.delayed = t.CanWait
}

// hurry ends the delay of entries when the peer has left the steady state.
func (p *Peer) hurry(out *Output) {
	if p.delayed && !p.steady() {
		out.Apply, p.delayed = append(out.Apply, &apply.Hurry{Region: p.region.Id}), false
	}
}

// Routine is a set of kinds of messages that every write causes.
type Routine uint8

const (
	routinePersisted Routine = 1 << iota
	routineApplied
	routineAccepted // a follower has accepted entries
)

// RoutineOf returns the kind of m, or the empty set if m is not routine.
func RoutineOf(m Msg) Routine {
	if c, ok := m.(Compact); ok && !c.Message.Append {
		return routineAccepted
	}
	if _, ok := m.(Persisted); ok {
		return routinePersisted
	}
	if _, ok := m.(*Applied); ok {
		return routineApplied
	}
	if r, ok := m.(RaftMessage); ok && r.Message.GetMessage().GetMsgType() == eraftpb.MessageType_MsgAppendResponse && !r.Message.Message.Reject {
		return routineAccepted
	}
	return 0
}

// onCompact steps a compact message like any other, but in memory that is used again. That is
// possible if nothing keeps the message or its sender.
func (p *Peer) onCompact(c Compact, out *Output) {
	from := region.PeerByID(p.region, c.Message.From)
	if _, native := p.raft.(*raft.Node); !native || from == nil || p.state != active {
		p.Handle(RaftMessage{Message: c.Message.Expand()}, out)
		return
	}
	out.message = c.Message.Raft()
	out.envelope.FromPeer, out.envelope.Message = from, &out.message
	p.step(&out.envelope, out)
}

// awaiter is a Raft that tells which news it has a use for. Without it no message waits.
type awaiter interface{ Awaits() (disk, followers bool) }

// CanWait returns the kinds of messages for which the peer has no use before its next other
// message or tick. It is valid after Output.
func (p *Peer) CanWait() (kinds Routine) {
	r, ok := p.raft.(awaiter)
	if !ok || !p.steady() || p.raft.Committed() > p.handedIndex {
		return 0
	}
	disk, followers := r.Awaits()
	if !disk {
		kinds |= routinePersisted
	}
	if !followers {
		kinds |= routineAccepted
	}
	return kinds | routineApplied
}
