package peer

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// state is a stage in a peer's life. It decides which messages the peer handles.
// A peer starts active or quarantined.
type state uint8

const (
	active      state = iota // takes part in its Raft group
	quarantined              // takes no part, but applies committed entries if it can (quarantine.go)
	merged                   // has released its applier to the target of a merge (merge.go)
	removed                  // is not needed any more, and waits for its apply tasks (destroy.go)
	destroying               // has asked apply to destroy its data
)

func (s state) String() string {
	return [...]string{"active", "quarantined", "merged", "removed", "destroying"}[s]
}

// transitions lists the states that may follow each state. A quarantined peer can
// find a second fault, and an old copy can become active again (old_copy.go).
var transitions = [...][]state{
	active:      {quarantined, merged, removed},
	quarantined: {active, quarantined, merged, removed},
	merged:      nil,
	removed:     {destroying},
	destroying:  nil,
}

// become changes the state. It panics if the transition is not allowed.
func (p *Peer) become(next state) {
	if !slices.Contains(transitions[p.state], next) {
		panic(errors.Errorf("region %d: peer %d is %v and cannot become %v", p.region.Id, p.self.Id, p.state, next))
	}
	p.state = next
}

func (p *Peer) isRemoved() bool { return p.state == removed || p.state == destroying }

// handles reports whether the peer handles m in its present state.
func (p *Peer) handles(m Msg) bool {
	const yes, no = true, false
	type row [len(transitions)]bool // active, quarantined, merged, removed, destroying
	var in row
	switch m := m.(type) {
	case Compact:
		return true // onCompact asks again
	case Tick, Persisted, *Applied, *InstallFailed:
		in = row{yes, yes, no, yes, yes}
	case Tombstone, *Dissolve, *Discard, *Claim, *SourceLost:
		in = row{yes, yes, no, no, no}
	case *ForceLead:
		in = row{yes, p.mayAcceptOldCopy(), no, no, no}
	case RaftMessage:
		in = row{yes, p.campaigns() && isVoteResponse(m.Message.GetMessage()), no, no, no}
	case MergeAnswer:
		// A quarantined source still has a valid PrepareMerge, and the target's
		// leader may have no other replica to learn it from.
		in = row{yes, m.Verdict == MergeLeads, no, no, no}
	case *Propose, *ProposeAdmin, *Read,
		Campaign, Unreachable, Stranger, Nap, StoreChanged,
		*SnapshotBuilt, *SnapshotSent, *MergeOffer, *CommitMerge, WantRollback,
		Report, *CommandRejected, Measured, CheckConsistency, *Hashed, *HashReport:
		in = row{yes, no, no, no, no}
	}
	return in[p.state]
}

// drop disposes of a message that the peer does not handle in its present state.
func (p *Peer) drop(m Msg, out *Output) {
	if Reject(m, p.unavailable()) {
		out.Counters.Refused++
	}
	received, ok := m.(RaftMessage)
	if !ok {
		return
	}
	if p.state == quarantined {
		p.silence = 0 // the group still counts this peer as a member
		out.Counters.Rejected++
	}
	if received.Message.GetMessage().GetMsgType() == eraftpb.MessageType_MsgSnapshot {
		out.Tasks = append(out.Tasks, &ReleaseSnapshot{Region: p.region.Id})
	}
}

// unavailable returns the error for requests to a peer that is not active.
func (p *Peer) unavailable() error {
	switch {
	case p.isRemoved():
		return &region.NotFound{Region: p.region.Id}
	case p.state == merged:
		return &region.Merging{Region: p.region.Id}
	}
	return &region.NotLeader{Region: p.region.Id}
}

// Reject answers m with err if m is a request, and reports whether it is one.
// A peer's owner must call it for every message that it does not deliver.
func Reject(m Msg, err error) bool {
	switch m := m.(type) {
	case *Propose:
		m.Reply.Answer(err)
	case *ProposeAdmin:
		m.Reply.Answer(err)
	case *Read:
		m.Reply.AnswerRead(nil, err)
	case *ForceLead:
		m.Reply.Answer(err)
	case *Dissolve:
		m.Reply.Answer(err)
	case *Discard:
		m.Reply.Answer(err)
	case Tick, Persisted, *Applied, RaftMessage, Compact, Campaign, Unreachable, Tombstone, Stranger, Nap, StoreChanged,
		*SnapshotBuilt, *SnapshotSent, *InstallFailed,
		*MergeOffer, MergeAnswer, *CommitMerge, *Claim, *SourceLost, WantRollback,
		Report, *CommandRejected, Measured, CheckConsistency, *Hashed, *HashReport:
		return false
	}
	return true
}
