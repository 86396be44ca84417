package confchange

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft/quorum"
	"github.com/flotillakv/flotilla/raft/tracker"
)

// Restore returns the configuration that cs describes. An empty one is that of a replica
// which waits for its first snapshot.
func Restore(cs *eraftpb.ConfState) (tracker.Config, error) {
	c := tracker.Config{AutoLeave: cs.GetAutoLeave()}
	for _, set := range []struct {
		name string
		from []uint64
		to   *[]uint64
	}{
		{"voters", cs.GetVoters(), (*[]uint64)(&c.Voters.Incoming)},
		{"outgoing voters", cs.GetVotersOutgoing(), (*[]uint64)(&c.Voters.Outgoing)},
		{"learners", cs.GetLearners(), &c.Learners},
		{"next learners", cs.GetLearnersNext(), &c.LearnersNext},
	} {
		ids, err := sortedSet(set.from)
		if err != nil {
			return tracker.Config{}, errors.WithMessagef(err, "configuration: %s", set.name)
		}
		*set.to = ids
	}
	if err := check(&c); err != nil {
		return tracker.Config{}, err
	}
	return c, nil
}

func sortedSet(ids []uint64) ([]uint64, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	ids = slices.Clone(ids)
	slices.Sort(ids)
	if ids[0] == 0 {
		return nil, errors.New("member 0")
	}
	for i := 1; i < len(ids); i++ {
		if ids[i] == ids[i-1] {
			return nil, errors.Errorf("member %d twice", ids[i])
		}
	}
	return ids, nil
}

func check(c *tracker.Config) error {
	if len(c.Voters.Incoming) == 0 && (len(c.Voters.Outgoing) > 0 || len(c.Learners) > 0) {
		return errors.New("configuration: no voters")
	}
	if !c.Joint() && (c.AutoLeave || len(c.LearnersNext) > 0) {
		return errors.New("configuration: the end of a change that is not under way")
	}
	for _, id := range c.Learners {
		if c.Voters.Contains(id) {
			return errors.Errorf("configuration: member %d is voter and learner", id)
		}
	}
	for _, id := range c.LearnersNext {
		if !quorum.Majority(c.Voters.Outgoing).Contains(id) || c.Voters.Incoming.Contains(id) {
			return errors.Errorf("configuration: member %d cannot become a learner", id)
		}
	}
	return nil
}
