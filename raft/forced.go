package raft

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft/quorum"
)

// A group that has lost its quorum must not continue by itself, because the lost members
// may hold committed entries. An operator who knows that they will not return can force
// it to:
//
//  1. The caller chooses the survivor with the best log, which has every entry that any
//     survivor saw committed, and calls ForceLead there.
//  2. That node requests votes. All surviving voters must agree; a rejection means that a
//     better log was overlooked.
//  3. It leads with quorums of the survivors, and so commits its log. It takes no writes
//     and no reads: only changes that end the votes of lost members (but see
//     Config.ProposeWhileForced).
//  4. When the last of them has no vote, the group is an ordinary one, with a quorum.
//
// If no voter is left, a learner can be forced. It is a quorum by itself, and the change that ends
// the votes of the lost members also gives it one.
//
// The forced state is not durable. A crash or an election ends it, and it is begun again:
// the changes that were committed until then stay.
//
// It is safe only if the lost members are lost. If they were not, they could elect a
// leader of their own, and both halves would go on.

var (
	// ErrHasQuorum: enough members are left for an ordinary election.
	ErrHasQuorum = errors.New("raft: the group has not lost its quorum")

	// ErrLeaderAlive: a leader was heard, or may have been before a restart, within an
	// election time-out.
	ErrLeaderAlive = errors.New("raft: a leader may still be alive; retry after an election time-out")
)

// CannotLead reports that a member cannot lead its group at all, or not yet.
type CannotLead struct {
	Peer uint64
	Why  string
}

func (e *CannotLead) Error() string { return fmt.Sprintf("peer %d: cannot lead: %s", e.Peer, e.Why) }

// forced reports whether this node leads, or wants to, without a quorum.
func (n *Node) forced() bool { return n.tracker.Lost() != nil }

func (n *Node) forceLead(lost []uint64) error {
	voters := n.tracker.Voters
	left := voters.Vote(func(id uint64) quorum.Ballot {
		if slices.Contains(lost, id) {
			return quorum.No
		}
		return quorum.Yes
	})
	switch {
	case n.forced():
		return nil
	case left == quorum.Won:
		return ErrHasQuorum
	case n.refusesVotes():
		return ErrLeaderAlive
	case slices.Contains(lost, n.id), !voters.Incoming.Contains(n.id) && !n.mayReplaceVoters(lost):
		return &CannotLead{Peer: n.id, Why: "it is not a voter in the latest configuration"}
	case !n.readyToCampaign():
		return &CannotLead{Peer: n.id, Why: "it must first apply a membership change or a snapshot"}
	}
	n.becomeCandidate()
	n.tracker.ForceWith(n.id, slices.Clone(lost))
	n.requestVotes(eraftpb.MessageType_MsgRequestVote, n.term, 0)
	return nil
}

// mayReplaceVoters reports whether this node is a member, and all incoming voters are lost.
func (n *Node) mayReplaceVoters(lost []uint64) bool {
	member := n.tracker.Voters.Contains(n.id) || slices.Contains(n.tracker.Learners, n.id)
	return member && len(n.tracker.Voters.Without(lost).Incoming) == 0
}

// replacesVoters reports whether this node is forced, and has yet to give itself a vote.
func (n *Node) replacesVoters() bool { return n.forced() && n.mayReplaceVoters(n.tracker.Lost()) }

// mayForce reports whether a change may be proposed by this leader: by a forced one, only
// if it ends the votes of lost members, or gives the leader its own.
func (n *Node) mayForce(cc *eraftpb.ConfChangeV2) bool {
	return !n.forced() || !slices.ContainsFunc(cc.GetChanges(), func(c *eraftpb.ConfChangeSingle) bool {
		if c.GetChangeType() == eraftpb.ConfChangeType_AddNode {
			return c.GetNodeId() != n.id || !n.replacesVoters()
		}
		return !slices.Contains(n.tracker.Lost(), c.GetNodeId())
	})
}
