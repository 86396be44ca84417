package peer

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/logstore"
)

// When the disk of a store is an older copy, its replicas have forgotten votes and
// acknowledgements. They are quarantined, and replaced in regions with a healthy
// majority. In other regions an operator may accept the loss. The scheduler then forces
// the best replica to lead, which may be an old copy:
//
//  1. ForceLead lets the copy campaign for a limited time. It stays quarantined: it only sends
//     vote requests and receives their responses.
//  2. The quarantine ends if the copy wins. Otherwise it has voted for no other replica and has
//     acknowledged nothing, and the scheduler's next round decides again.

// OldCopyMark is the log store mark of a replica that is quarantined as an old copy. It
// accompanies QuarantineMark, which older releases know too.
const OldCopyMark byte = 7

// MarkOldCopy marks a region whose replica is part of an older copy.
func MarkOldCopy(g *logstore.Group, region uint64, why string) {
	g.SetState(region, QuarantineMark, []byte(why))
	g.SetState(region, OldCopyMark, []byte{1})
}

// candidacy is the state of step 1.
type candidacy struct {
	ticks int  // for which Raft's clock still runs
	asks  bool // the copy sends vote requests; without that it only waits for its clock
}

// mayAcceptOldCopy reports whether the peer is quarantined only because it is an old copy.
func (p *Peer) mayAcceptOldCopy() bool {
	return p.state == quarantined && p.fault.oldCopy && !p.fault.halted && !p.fault.kept
}

// beginCandidacy takes Raft's answer to ForceLead on an old copy, and returns the answer for the
// scheduler.
func (p *Peer) beginCandidacy(err error) error {
	ticks := 2 * p.config.ElectionTicksMax // a time-out, and the election after it
	switch {
	case err == nil, errors.Is(err, raft.ErrHasQuorum):
		// If the copy completes a majority, Raft begins an ordinary election at its next time-out.
		p.fault.candidacy = candidacy{ticks: ticks, asks: true}
		return nil
	case errors.Is(err, raft.ErrLeaderAlive):
		// Raft waits for a time-out after a restart, and its clock has not run since then.
		p.fault.candidacy = candidacy{ticks: ticks}
	}
	return err
}

func (p *Peer) tickCandidacy() {
	if c := &p.fault.candidacy; c.ticks > 0 {
		c.ticks--
		p.raft.Tick()
	}
}

// campaigns reports whether an old copy asks for votes.
func (p *Peer) campaigns() bool {
	return p.fault.candidacy.asks && p.fault.candidacy.ticks > 0 && p.mayAcceptOldCopy()
}

func isVoteResponse(m *eraftpb.Message) bool {
	kind := m.GetMsgType()
	return kind == eraftpb.MessageType_MsgRequestVoteResponse || kind == eraftpb.MessageType_MsgRequestPreVoteResponse
}

// acceptOldCopy ends the quarantine of an old copy that has won its election.
func (p *Peer) acceptOldCopy(out *Output) {
	out.Group.SetState(p.region.Id, QuarantineMark, nil)
	out.Group.SetState(p.region.Id, OldCopyMark, nil)
	p.become(active)
	p.fault = fault{}
	p.replaceView()
}
