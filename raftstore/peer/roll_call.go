package peer

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A leader calls the roll before it changes the voters. Its earlier knowledge is not enough: a
// store may have died a moment ago, and a hibernating group hears nothing at all.
//
//  1. The leader holds the request and appends an empty entry, which also wakes the group.
//  2. It waits until each of the next voters has answered, or has been silent for an election
//     time-out. A voter that lags behind answers heartbeats, and that is enough here.
//  3. It rejects the change unless those that answered are a majority of the next voters.
//  4. It also rejects the change if the scheduler does not know that one of them is silent, and
//     reports that replica as down at once. The scheduler may then choose another change, or ask
//     for the same one again.

// rollCall is a change of voters that waits for their answers.
type rollCall struct {
	request *ProposeAdmin
	voters  []*metapb.Peer // after the change
	index   uint64         // of the empty entry
	ticks   uint64         // of Raft since then
}

// votersOf returns the members that vote, or will when a joint configuration is left.
func votersOf(r *metapb.Region) []*metapb.Peer {
	return slices.DeleteFunc(slices.Clone(r.Peers), func(m *metapb.Peer) bool { return !votes(m) })
}

// needsRollCall reports whether a change to these voters must wait for their answers. A forced
// leader only removes lost members. Raft rejects the removal of a leader in one step, and a new
// voter that was not a learner.
func (p *Peer) needsRollCall(next *metapb.Region) bool {
	voters, self := votersOf(next), region.PeerByID(next, p.self.Id)
	switch {
	case p.role.Forced, self == nil, self.Role == metapb.PeerRole_Learner:
		return false
	case slices.ContainsFunc(voters, func(m *metapb.Peer) bool { return region.PeerByID(p.region, m.Id) == nil }):
		return false
	}
	return !slices.EqualFunc(voters, votersOf(p.region), func(a, b *metapb.Peer) bool { return a.Id == b.Id })
}

// beginRollCall holds a request (step 1).
func (p *Peer) beginRollCall(m *ProposeAdmin, next *metapb.Region) error {
	index, _, err := p.raft.Propose(nil, nil)
	if err != nil {
		return p.refusal(err)
	}
	p.proposals.rollCall = &rollCall{request: m, voters: votersOf(next), index: index}
	return nil
}

// finishRollCall proposes or rejects the change that is held, once every voter is accounted for.
func (p *Peer) finishRollCall(out *Output) {
	call := p.proposals.rollCall
	if call == nil {
		return
	}
	// The region or its leadership may have changed meanwhile.
	err := p.admitAdmin(call.request)
	if err == nil {
		silent, complete := p.silentVoters(call, out.Stores)
		if !complete {
			return
		}
		err = p.admitWithout(silent, len(call.voters))
	}
	if err == nil {
		err = p.proposeChange(call.request)
	}
	p.proposals.rollCall = nil
	if err != nil {
		out.Counters.Refused++
		call.request.Reply.Answer(err)
	}
}

// silentVoters returns the next voters that do not answer. complete is false while one of them
// still may (step 2).
func (p *Peer) silentVoters(call *rollCall, stores *Stores) (silent []*metapb.Peer, complete bool) {
	for _, m := range p.raft.Status().Progress {
		at := slices.IndexFunc(call.voters, func(v *metapb.Peer) bool { return v.Id == m.ID })
		switch {
		case at < 0, m.ID == p.self.Id, call.answered(m):
		case p.silenceOf(m, stores) >= p.electionTimeout():
			silent = append(silent, call.voters[at])
		default:
			return nil, false
		}
	}
	return silent, true
}

// answered reports whether a member was heard after the request had arrived.
func (c *rollCall) answered(m raft.MemberStatus) bool {
	return m.Match >= c.index || m.Silent < c.ticks
}

// admitWithout returns an error if a change must not be made while these voters are silent (steps
// 3 and 4).
func (p *Peer) admitWithout(silent []*metapb.Peer, voters int) error {
	refused := &region.Refused{Region: p.region.Id}
	for _, m := range silent {
		if !p.reports.saidDown(m.Id) {
			p.reports.now, p.reports.allSilent = true, true
			refused.Why = fmt.Sprintf("the replica on store %d does not answer", m.StoreId)
		}
	}
	if answering := voters - len(silent); answering <= voters/2 {
		refused.Why = fmt.Sprintf("only %d of %d voters would answer: the replica on store %d does not", answering, voters, silent[0].StoreId)
	}
	if refused.Why == "" {
		return nil
	}
	return refused
}
