package peer

import (
	"encoding/binary"

	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raftstore/apply"
)

// A peer that has been removed may have acknowledged a split without ever hearing that
// it is committed. The new regions count on it: their first configuration has a peer on
// its store, and perhaps no majority without. So before it goes it finds out, and
// carries the split out:
//
//  1. Its log goes on with a split behind what it knows to be committed. It asks whoever
//     told it to go about the end of its log (MsgCheckStalePeer, with an index).
//  2. A leader names the newest entry up to there that it has applied, with the term
//     (Agreed). Its own removal is among what that leader has applied, so nothing behind
//     is this peer's business.
//  3. If the peer's entry has that term, everything up to it is committed. If not, it
//     asks about the last entry that is not younger: that much may be the same.
//
// Nobody can tell once the leader's log is cut, or the region has become part of another
// one. So a reprieve ends.

// Agreed is an entry that is committed and applied; zero: none is named.
type Agreed struct{ Index, Term uint64 }

// AgreedIn is what a farewell names.
func AgreedIn(m *raft_serverpb.RaftMessage) Agreed {
	if len(m.ExtraCtx) != 16 {
		return Agreed{}
	}
	return Agreed{Index: binary.BigEndian.Uint64(m.ExtraCtx), Term: binary.BigEndian.Uint64(m.ExtraCtx[8:])}
}

func (a Agreed) encode() []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, a.Index), a.Term)
}

// pendingSplit is the time between the first word that a peer is to go, and its going.
type pendingSplit struct {
	ticks   uint64 // since the first word
	asked   uint64 // the tick of the last question
	about   uint64 // the entry it was about
	settled bool   // what is committed of the log is known
}

// awaitsSplit says whether a peer that is told to go has to find out first whether it
// has acknowledged a split.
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

// mayOweSplit says whether the log goes on with a split behind what is known to be
// committed.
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

// agree holds this log against an entry that is committed (3).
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
		_ = p.learn(known, entries) // refused: nothing is lost that this peer could still give
	}
}

// agreed answers a removed peer's question about an entry (2).
func (p *Peer) agreed(about uint64) Agreed {
	a := Agreed{Index: min(about, p.appliedIndex)}
	a.Term, _ = p.log.Term(a.Index) // cut: then the answer fits no entry
	return a
}
