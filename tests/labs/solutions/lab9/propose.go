package lab9

import (
	"cmp"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// proposals holds the callbacks of the commands that a peer has proposed and not answered.
//
//lab:gap 9a.2
type proposals struct {
	waiting []proposal
}

type proposal struct {
	machine.Position
	callback machine.Callback
}

// answer responds to the proposals that a function chooses, and forgets them.
func (ps *proposals) answer(response machine.Response, chosen func(machine.Position) bool) {
	var rest []proposal
	for _, w := range ps.waiting {
		if chosen(w.Position) {
			w.callback(response)
		} else {
			rest = append(rest, w)
		}
	}
	ps.waiting = rest
}

// propose puts a command into Raft's log, and keeps its callback until the outcome is known. A read
// becomes an entry, too. It answers at once, and proposes nothing, in the first of these cases:
//
//   - The peer does not lead: a *region.NotLeader, which names the leader if the peer knows it.
//   - The command is bound to another term: a *region.StaleCommand, whose fields only fill its text.
//   - checkEpoch (from step 9c.1) or checkKeys (from step 9d.2) returns an error: that error.
//   - Raft rejects the proposal: Raft's error.
//
// From step 9c.1, Raft must know a command with a Change as a change of its members.
//
//lab:gap 9a.2
func (p *Peer) propose(c machine.Command, callback machine.Callback) {
	var at machine.Position
	err := p.admit(c)
	switch {
	case err != nil:
	case c.Change != nil:
		at.Index, at.Term, err = p.raft.ProposeConfChange(c.ConfChange())
	default:
		at.Index, at.Term, err = p.raft.Propose(c.Encode(), nil)
	}
	if err != nil {
		callback(machine.Response{Err: err})
		return
	}
	p.proposals.waiting = append(p.proposals.waiting, proposal{at, callback})
}

// admit returns the reason for which the peer rejects a command at once, or nil.
func (p *Peer) admit(c machine.Command) error {
	status := p.raft.Status()
	if status.Role != raft.Leader {
		return &region.NotLeader{Region: p.regionID, Leader: p.member(status.Leader)}
	}
	if c.Term != 0 && c.Term != status.Term {
		return &region.StaleCommand{Region: p.regionID, Term: c.Term}
	}
	return cmp.Or(checkEpoch(p.region, c), checkKeys(p.region, c))
}

// onApplied takes the result of one entry, on the leader and on followers alike. Afterwards the
// peer's fields and Raft know what is applied. If this peer has proposed that very entry, the
// proposal has the result's response.
//
// From step 9a.4, every proposal that this entry proves lost has a *region.StaleCommand. Any other
// proposal goes on waiting, whether the peer still leads or not.
//
//lab:gap 9a.3
func (p *Peer) onApplied(r result) {
	p.proposals.answer(r.response, func(at machine.Position) bool { return at == r.replica.Applied })
	p.advance(r.replica)
}

// advance follows the engine's record. No entry of an earlier term can be committed after its last
// applied entry.
func (p *Peer) advance(r machine.Replica) {
	p.region, p.applied = r.Region, r.Applied.Index
	p.raft.AppliedTo(p.applied)
	lost := machine.Response{Err: &region.StaleCommand{Region: p.regionID, Term: r.Applied.Term}}
	p.proposals.answer(lost, func(at machine.Position) bool { return at.Index <= p.applied || at.Term < r.Applied.Term })
}

// undetermined returns the answer to a proposal whose outcome the peer will never learn.
func (p *Peer) undetermined(why string) machine.Response {
	return machine.Response{Err: &region.Undetermined{Region: p.regionID, Why: why}}
}
