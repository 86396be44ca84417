package peer

import (
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A membership change:
//
//  1. The leader receives a request for an epoch (onProposeAdmin). The descriptor must
//     allow the change, and so must Raft: an entry of its own term is committed and no
//     earlier change is waiting, the leader stays a voter, each new voter is in sync, and
//     a quorum of the new configuration is alive. A change of voters first waits until they
//     have answered (roll_call.go).
//  2. The entry is committed by the old configuration (raft/membership.go).
//  3. apply writes the new descriptor with the apply state (apply/conf_change.go).
//  4. The peer takes the descriptor and tells Raft; the index of regions follows, and
//     a leader reports to the scheduler.
//  5. A joint configuration is left by a second entry, which the leader proposes by
//     itself.
//  6. A peer that is not a member any more falls silent. It is destroyed only after a
//     tombstone (destroy.go), because it cannot know by itself that it is not needed.

// beginChange starts a membership change.
func (p *Peer) beginChange(m *ProposeAdmin) error {
	next, err := apply.ChangeMembers(p.region, apply.MemberChanges(m.Command))
	switch {
	case err != nil:
		return err
	case p.proposals.rollCall != nil:
		return p.refusal(raft.ErrConfChangePending)
	case p.needsRollCall(next):
		return p.beginRollCall(m, next)
	}
	return p.proposeChange(m)
}

// proposeChange puts a membership change into the log.
func (p *Peer) proposeChange(m *ProposeAdmin) error {
	change, err := apply.EncodeConfChange(region.EpochOf(p.region), m.Command)
	if err != nil {
		return errors.Wrapf(err, "region %d: encode %v", p.region.Id, m.Command.GetCmdType())
	}
	index, term, err := p.raft.ProposeConfChange(change)
	if err != nil {
		return p.refusal(err)
	}
	p.proposals.placeAdmin(index, term, m.Reply)
	return nil
}

// onConfChanged puts an applied change into effect.
func (p *Peer) onConfChanged(c *apply.ConfChanged, out *Output) {
	was := p.region
	p.replaceRegion(c.Region, out)
	if p.leads() {
		p.notices.onMembersChanged(was, c.Region, p.raft.Status().LastIndex)
	}
	if _, err := p.raft.ApplyConfChange(c.Change); err != nil {
		// The descriptor, which every replica has, and Raft disagree about the members: this
		// replica must not go on.
		out.Err = errors.WithMessagef(err, "region %d: apply a membership change", p.region.Id)
	}
}
