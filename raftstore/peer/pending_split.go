package peer

import (
	"encoding/binary"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raftstore/apply"
)

// A removed peer may have acknowledged a split without learning that it is committed. The
// new regions have a member on the peer's store, and may have no majority without it. So
// the peer resolves the split before it is destroyed:
//
//  1. If its log has a split after its commit index, the peer queries the tombstone's
//     sender about its last index (MsgCheckStalePeer).
//  2. The leader returns index and term of its latest applied entry up to that index
//     (Agreed). It has applied the removal, so later entries do not concern the peer.
//  3. If the peer's entry has that term, all entries up to it are committed. Otherwise
//     the peer repeats the query with the last earlier entry whose term is not higher.
//
// No answer is possible once the leader's log is compacted or the region is merged, so
// the peer waits at most StaleTicks. Another replica must then supply the missing one
// (missed_split.go).

// Agreed identifies a committed and applied entry. The zero value identifies none.
type Agreed struct{ Index, Term uint64 }

// AgreedIn returns the entry that a tombstone message names.
func AgreedIn(m *raft_serverpb.RaftMessage) Agreed {
	if len(m.ExtraCtx) != 16 {
		return Agreed{}
	}
	return Agreed{Index: binary.BigEndian.Uint64(m.ExtraCtx), Term: binary.BigEndian.Uint64(m.ExtraCtx[8:])}
}

func (a Agreed) encode() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, a.Index), a.Term)
}

// pendingSplit is the state of these queries.
type pendingSplit struct {
	ticks   uint64 // since the first tombstone
	asked   uint64 // the tick of the last question
	about   uint64 // the entry it was about
	settled bool   // the committed part of the log is known
}

// awaitsSplit reports whether the removal must wait for a split to be resolved, and sends
// the next query when it is due.
func (p *Peer) awaitsSplit(m Tombstone, out *Output) bool {
	if p.pendingSplit == nil {
		if !p.mayOweSplit() {
			return false
		}
		p.pendingSplit = &pendingSplit{about: p.log.LastIndex()}
	}
	r := p.pendingSplit
	if m.Agreed.Index != 0 && !r.settled {
		p.agree(m.Agreed)
	}
	if r.settled || r.ticks >= p.config.StaleTicks {
		return false
	}
	if m.From != nil && (r.asked == 0 || r.ticks >= r.asked+uint64(p.config.HeartbeatTicks) || m.Agreed.Index != 0) {
		r.asked = max(1, r.ticks)
		question := p.address(m.From)
		question.ExtraMsg = &raft_serverpb.ExtraMessage{Type: raft_serverpb.ExtraMessageType_MsgCheckStalePeer, Index: r.about}
		out.Messages = append(out.Messages, question)
	}
	return true
}

// mayOweSplit reports whether the log has a split after the commit index.
func (p *Peer) mayOweSplit() bool {
	known, last := p.raft.Committed(), p.log.LastIndex()
	for known < last {
		page, err := p.log.Entries(known+1, last+1, p.config.MaxMessageBytes)
		if err != nil || len(page) == 0 {
			return false
		}
		for _, e := range page {
			if apply.Splits(e) {
				return true
			}
		}
		known += uint64(len(page))
	}
	return false
}

// agree compares this log with a committed entry (step 3).
func (p *Peer) agree(a Agreed) {
	r, known := p.pendingSplit, p.raft.Committed()
	at := min(a.Index, r.about)
	for ; at > known; at-- {
		term, err := p.log.Term(at)
		if err != nil {
			r.settled = true
			return
		}
		if at == a.Index && term == a.Term {
			break
		}
		if at < a.Index && term <= a.Term {
			r.about = at
			return
		}
	}
	r.settled = true
	if at <= known {
		return
	}
	if entries, err := p.entriesAfter(known, at); err == nil {
		_ = p.learn(known, entries) // on an error the peer has no other way to apply them
	}
}

// agreed answers a removed peer's question about an entry (2).
func (p *Peer) agreed(about uint64) Agreed {
	a := Agreed{Index: min(about, p.appliedIndex)}
	a.Term, _ = p.log.Term(a.Index) // cut: then the answer fits no entry
	return a
}
