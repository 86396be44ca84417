package peer

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// proposals are the writes of this peer that are not decided yet: first waiting for a
// place in the log, then waiting for that index to commit.
type proposals struct {
	region  uint64
	waiting []*Propose
	placed  []placed

	rollCall *rollCall // a change of voters that waits; nil if none
}

// placed is an entry of ours in the log, with a reply for every command in it.
type placed struct {
	index, term uint64
	replies     []apply.Reply
	conditional bool // all commands are bound to the term
}

// take removes the commands that share the next entry: in order, as many as fit
// the limits, at least one.
func (p *proposals) take(maxBytes, maxOps int) (commands []*Propose, bytes, ops int) {
	for n, c := range p.waiting {
		if n > 0 && (c.Alone || bytes+len(c.Entry) > maxBytes || ops+c.Ops > maxOps) {
			break
		}
		commands = p.waiting[:n+1]
		bytes, ops = bytes+len(c.Entry), ops+c.Ops
		if c.Alone {
			break
		}
	}
	p.waiting = p.waiting[len(commands):]
	if len(p.waiting) == 0 {
		p.waiting = nil
	}
	return commands, bytes, ops
}

// place records where the commands went.
func (p *proposals) place(index, term uint64, commands []*Propose) {
	replies, conditional := make([]apply.Reply, len(commands)), true
	for i, c := range commands {
		replies[i] = c.Reply
		c.Link.Place()
		conditional = conditional && c.Term != 0
	}
	p.placed = append(p.placed, placed{index, term, replies, conditional})
}

// placeAdmin records where an administrative command went; reply may be nil.
func (p *proposals) placeAdmin(index, term uint64, reply apply.Reply) {
	if reply != nil {
		p.placed = append(p.placed, placed{index: index, term: term, replies: []apply.Reply{reply}})
	}
}

// settle returns the replies that wait for the committed entry e, and rejects the
// proposals that e has replaced. These include later proposals of an older term, because
// terms never decrease along a log.
func (p *proposals) settle(e *eraftpb.Entry) (replies []apply.Reply) {
	kept := p.placed[:0]
	for _, w := range p.placed {
		switch {
		case w.index == e.Index && w.term == e.Term:
			replies = w.replies
		case w.index <= e.Index || w.term < e.Term:
			answerAll(w.replies, &region.StaleCommand{Region: p.region, Term: w.term})
		default:
			kept = append(kept, w)
		}
	}
	clear(p.placed[len(kept):])
	p.placed = kept
	return replies
}

// refuseWaiting answers the commands that have no place in the log.
func (p *proposals) refuseWaiting(err error) {
	for _, c := range p.waiting {
		c.Reply.Answer(err)
	}
	p.waiting = nil
	if call := p.rollCall; call != nil {
		p.rollCall = nil
		call.request.Reply.Answer(err)
	}
}

// abandon answers the commands whose outcome will not be known here.
func (p *proposals) abandon(why string) {
	for _, w := range p.placed {
		answerAll(w.replies, &region.Undetermined{Region: p.region, Why: why})
	}
	p.placed = nil
}

// abandonWithoutLeader gives up the conditional writes of a former leader that has heard of no
// successor for a whole election. It is probably cut off, and its clients should try the other replicas.
//
// The answer releases the latches of a write that may still commit. That is safe, because this peer
// is now like any other follower, none of which has those latches: before it decides another write,
// it must win an election and apply all earlier entries.
//
// All writes of transactions are conditional, and may be repeated. A raw put keeps waiting for its
// true outcome, because TiKV's clients would repeat it too, and could overwrite a later value.
func (p *Peer) abandonWithoutLeader() {
	if p.leaderless < p.config.ElectionTicksMax {
		return
	}
	p.proposals.placed = slices.DeleteFunc(p.proposals.placed, func(w placed) bool {
		if w.conditional {
			answerAll(w.replies, &region.Undetermined{Region: p.region.Id, Why: "the store has lost contact with the other replicas"})
		}
		return w.conditional
	})
}

func answerAll(replies []apply.Reply, err error) {
	for _, r := range replies {
		r.Answer(err)
	}
}
