package lab2

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raft/confchange"
)

// members returns the voters and learners, in order.
//
//lab:given
func (n *Node) members() []uint64 {
	ids := slices.Concat(n.conf.Voters, n.conf.VotersOutgoing, n.conf.Learners)
	slices.Sort(ids)
	return slices.Compact(ids)
}

// peers returns the members other than this node, in order.
//
//lab:given
func (n *Node) peers() []uint64 {
	return slices.DeleteFunc(n.members(), func(id uint64) bool { return id == n.id })
}

// isVoter reports whether a member votes. In labs 2a to 2d all do.
//
//lab:given
func (n *Node) isVoter(id uint64) bool {
	return slices.Contains(n.conf.Voters, id) || slices.Contains(n.conf.VotersOutgoing, id)
}

// hasQuorum reports whether agrees is true for a majority of the voters, this node included.
// A joint configuration (lab 3b) also needs a majority of the outgoing voters.
//
//lab:given
func (n *Node) hasQuorum(agrees func(id uint64) bool) bool {
	majority := func(voters []uint64) bool {
		count := 0
		for _, id := range voters {
			if agrees(id) {
				count++
			}
		}
		return count > len(voters)/2
	}
	return majority(n.conf.Voters) && (len(n.conf.VotersOutgoing) == 0 || majority(n.conf.VotersOutgoing))
}

// mayCampaign reports whether this node is a voter and knows the others: no snapshot and no
// committed membership change waits to be applied.
//
//lab:given
func (n *Node) mayCampaign() bool {
	return n.isVoter(n.id) && !n.installing() && !n.changesUpTo(n.commit)
}

// installing reports whether a snapshot has replaced the log and is not applied yet.
//
//lab:given
func (n *Node) installing() bool { return n.applied < n.log.base }

// changesUpTo reports whether a membership change at or before index is not applied yet.
//
//lab:given
func (n *Node) changesUpTo(index uint64) bool {
	return slices.ContainsFunc(n.log.entries[max(n.applied, n.log.base)-n.log.base:index-n.log.base], func(e *eraftpb.Entry) bool {
		return e.EntryType != eraftpb.EntryType_EntryNormal
	})
}

// ProposeConfChange proposes cc, marshalled, in an entry of type EntryConfChangeV2. It returns
//
//   - raft.ErrNotLeader unless the node leads;
//   - raft.ErrConfChangePending until the leader has committed an entry of its term, and while
//     an earlier change in its log is not applied (changesUpTo);
//   - a *raft.BadConfChange if confchange.After rejects the change;
//   - raft.ErrLeaderLeaves if the leader would be in neither Voters nor VotersOutgoing after it;
//   - a *raft.NotInSync if a new voter is not a learner yet, or its match is below commit;
//   - a *raft.Transferring during a transfer, if you have solved lab 2e.
//
//lab:gap 3b.2
func (n *Node) ProposeConfChange(cc *eraftpb.ConfChangeV2) (index, term uint64, err error) {
	if n.role != raft.Leader {
		return 0, 0, raft.ErrNotLeader
	}
	if !n.mayChange() {
		return 0, 0, raft.ErrConfChangePending
	}
	next, err := confchange.After(&n.conf, cc)
	if err != nil {
		return 0, 0, &raft.BadConfChange{Peer: n.id, Why: err.Error()}
	}
	if !slices.Contains(next.Voters, n.id) && !slices.Contains(next.VotersOutgoing, n.id) {
		return 0, 0, raft.ErrLeaderLeaves
	}
	for _, id := range next.Voters {
		if p := n.progress[id]; !n.isVoter(id) && (p == nil || p.match < n.commit) {
			return 0, 0, &raft.NotInSync{Peer: id, Need: n.commit}
		}
	}
	data, err := cc.Marshal()
	if err != nil {
		return 0, 0, err
	}
	return n.propose(&eraftpb.Entry{EntryType: eraftpb.EntryType_EntryConfChangeV2, Data: data})
}

// mayChange reports whether this leader's configuration is the newest that any member can use.
func (n *Node) mayChange() bool {
	return n.log.term(n.commit) == n.term && !n.changesUpTo(n.log.lastIndex())
}

// ApplyConfChange puts a committed change in force, and returns the configuration that the node now
// uses (conf). confchange.After defines the effect of a change. While a snapshot is installing,
// conf is newer than the change and stays.
//
// The given code relies on a leader having a progress for every member, and for itself even after
// its removal. The leader forgets removed members, keeps what it knows of the others, and knows of
// no match for a new one. What a quorum of the new voters has is committed at once.
//
//lab:gap 3b.3
func (n *Node) ApplyConfChange(cc *eraftpb.ConfChangeV2) (eraftpb.ConfState, error) {
	if n.installing() {
		return n.conf, nil
	}
	next, err := confchange.After(&n.conf, cc)
	if err != nil {
		return n.conf, &raft.BadConfChange{Peer: n.id, Why: err.Error()}
	}
	n.conf = next
	if n.role != raft.Leader {
		return n.conf, nil
	}
	progresses := map[uint64]*progress{n.id: n.progress[n.id]}
	for _, id := range n.peers() {
		if progresses[id] = n.progress[id]; progresses[id] == nil {
			progresses[id] = &progress{next: n.log.lastIndex() + 1}
		}
	}
	n.progress = progresses
	n.advanceCommit()
	return n.conf, nil
}

// finishConfChange is called by each Ready of a leader.
//
//lab:given
func (n *Node) finishConfChange() {
	switch {
	case n.conf.AutoLeave:
		n.leaveJoint()
	case !n.isVoter(n.id):
		n.resign()
	}
}

// leaveJoint is called again and again on the leader of a joint configuration. An entry of type
// EntryConfChangeV2 without data ends that configuration. The log must get exactly one, and like
// any change it waits while ProposeConfChange would return raft.ErrConfChangePending.
//
//lab:gap 3b.4
func (n *Node) leaveJoint() {
	if n.mayChange() {
		_, _, _ = n.propose(&eraftpb.Entry{EntryType: eraftpb.EntryType_EntryConfChangeV2}) // rejected during a transfer: a later call tries again
	}
}

// resign is called again and again on a leader that has lost its vote. It must become a follower in
// the same term, without a leader. The others should first hear of its commit index, so that they
// hold their election in the new configuration.
//
//lab:gap 3b.4
func (n *Node) resign() {
	n.sendHeartbeats()
	n.becomeFollower(n.term, 0)
}
