package confchange

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft/quorum"
	"github.com/flotillakv/flotilla/raft/tracker"
)

// Leaves reports whether the change is the one that ends a joint configuration.
func Leaves(cc *eraftpb.ConfChangeV2) bool {
	return len(cc.GetChanges()) == 0 && cc.GetTransition() == eraftpb.ConfChangeTransition_Auto
}

// Next returns the configuration that results from the change. It does not modify c.
func Next(c tracker.Config, cc *eraftpb.ConfChangeV2) (tracker.Config, error) {
	switch {
	case Leaves(cc):
		return leaveJoint(c)
	case c.Joint():
		return tracker.Config{}, errors.New("configuration: a change is under way already")
	}
	next, err := apply(c, cc.GetChanges())
	if err != nil {
		return tracker.Config{}, err
	}
	joint := len(cc.GetChanges()) > 1 || cc.GetTransition() != eraftpb.ConfChangeTransition_Auto
	if joint {
		return enterJoint(c, next, cc.GetTransition() != eraftpb.ConfChangeTransition_Explicit), nil
	}
	return next, nil
}

// After is Next for a configuration as it is stored.
func After(cs *eraftpb.ConfState, cc *eraftpb.ConfChangeV2) (eraftpb.ConfState, error) {
	before, err := Restore(cs)
	if err != nil {
		return eraftpb.ConfState{}, err
	}
	after, err := Next(before, cc)
	if err != nil {
		return eraftpb.ConfState{}, err
	}
	return after.ConfState(), nil
}

// apply makes all changes at once, without a joint configuration.
func apply(c tracker.Config, changes []*eraftpb.ConfChangeSingle) (tracker.Config, error) {
	voters, learners := slices.Clone([]uint64(c.Voters.Incoming)), slices.Clone(c.Learners)
	for i, change := range changes {
		id := change.GetNodeId()
		if id == 0 {
			return tracker.Config{}, errors.New("configuration: member 0")
		}
		for _, earlier := range changes[:i] {
			if earlier.GetNodeId() == id {
				return tracker.Config{}, errors.Errorf("configuration: member %d is changed twice", id)
			}
		}
		voters, learners = without(voters, id), without(learners, id)
		switch change.GetChangeType() {
		case eraftpb.ConfChangeType_AddNode:
			voters = with(voters, id)
		case eraftpb.ConfChangeType_AddLearnerNode:
			learners = with(learners, id)
		case eraftpb.ConfChangeType_RemoveNode:
		default:
			return tracker.Config{}, errors.Errorf("configuration: change %d of member %d", change.GetChangeType(), id)
		}
	}
	if len(voters) == 0 {
		return tracker.Config{}, errors.New("configuration: no voters")
	}
	return tracker.Config{Voters: quorum.Joint{Incoming: voters}, Learners: learners}, nil
}

// enterJoint goes from c towards next. A voter that is to become a learner stays
// a voter of the old half until the end, so that it is never both.
func enterJoint(c, next tracker.Config, autoLeave bool) tracker.Config {
	joint := tracker.Config{
		Voters:    quorum.Joint{Incoming: next.Voters.Incoming, Outgoing: slices.Clone(c.Voters.Incoming)},
		AutoLeave: autoLeave,
	}
	for _, id := range next.Learners {
		if joint.Voters.Outgoing.Contains(id) {
			joint.LearnersNext = append(joint.LearnersNext, id)
		} else {
			joint.Learners = append(joint.Learners, id)
		}
	}
	return joint
}

func leaveJoint(c tracker.Config) (tracker.Config, error) {
	if !c.Joint() {
		return tracker.Config{}, errors.New("configuration: no change is under way")
	}
	learners := slices.Clone(c.Learners)
	for _, id := range c.LearnersNext {
		learners = with(learners, id)
	}
	return tracker.Config{
		Voters:   quorum.Joint{Incoming: slices.Clone(c.Voters.Incoming)},
		Learners: learners,
	}, nil
}

// with and without keep a sorted set of ids, in its own array where they can.
func with(ids []uint64, id uint64) []uint64 {
	at, found := slices.BinarySearch(ids, id)
	if found {
		return ids
	}
	return slices.Insert(ids, at, id)
}

func without(ids []uint64, id uint64) []uint64 {
	at, found := slices.BinarySearch(ids, id)
	switch {
	case !found:
		return ids
	case len(ids) == 1:
		return nil // like a set that was never filled
	default:
		return slices.Delete(ids, at, at+1)
	}
}
