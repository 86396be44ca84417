package sim

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// ShrinkWithout takes the keys below key from a region, on all stores but one, which then needs a
// snapshot of a smaller range than it has. It stops the stores and writes their disks itself, so the
// solution need not know splits. It looks as if the other half had split off and moved away.
func (c *Cluster) ShrinkWithout(behind *Store, id uint64, key string) {
	c.CatchUp(id)
	for _, s := range c.Stores {
		s.Flush()
		s.Crash()
	}

	before, split := c.history.last(id), c.Split(id, key)
	entry := &eraftpb.Entry{Index: before.Index + 1, Term: before.Term, Data: split.Encode()}
	c.history.commit(id, entry)
	delete(c.history, split.Split.Region)
	after := c.history.last(id)
	c.Logf("the script shrinks the region to %s on the disks of all but %v", describeRegion(after.region), behind)

	for _, p := range after.region.Peers {
		if s := c.store(p); s != behind {
			s.skipTo(entry, after)
		}
	}
	for _, s := range c.Stores {
		s.Start()
	}
}

// skipTo leaves the disks of a stopped store as if it had applied and compacted its next entry.
func (s *Store) skipTo(entry *eraftpb.Entry, after *state) {
	old := s.Replica(after.region.Id)
	r := old
	r.Region, r.Applied = machine.Clone(after.region), after.Position
	rows := slices.Collect(after.rows.Rows(r.Region))
	s.views[0] = s.View().With(machine.Batch{Clear: old.Region, Ops: rows, Replicas: []machine.Replica{r}})

	log := s.logs[r.PeerID].With(machine.LogWrite{Entries: []*eraftpb.Entry{entry}})
	log.HardState.Commit = entry.Index
	s.logs[r.PeerID] = log.Compacted(entry.Index)
}
