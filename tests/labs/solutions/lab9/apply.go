package lab9

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// applyTask is the applier's share of one Ready.
//
//lab:given
type applyTask struct {
	regionID, peerID uint64
	snapshot         *eraftpb.Snapshot // nil, or what the entries follow
	entries          []*eraftpb.Entry
}

// result is what the applier reports after each entry and each snapshot.
//
//lab:given
type result struct {
	replica  machine.Replica  // the record afterwards; its Applied names the entry or the snapshot
	response machine.Response // for the entry's proposal

	installed bool                  // lab 9b: it was a snapshot
	change    *eraftpb.ConfChangeV2 // lab 9c: the entry has changed the members
	created   *machine.Replica      // lab 9d: the entry has created this replica of a new region
}

// apply runs on the applier. It applies a task's entries in order, and reports a result for each.
// The engine's record of the replica is all that the applier knows of it. machine.Response says what
// a read gets.
//
// Wherever a crash strikes, the engine must have exactly the effects of the entries up to the
// record's Applied. An entry without a command, or with one that is rejected, counts as applied.
// Reads and writes do not wait for Engine.Sync, because the log already makes them durable.
//
// Later steps add to this function:
//
//   - 9b.3: a snapshot is installed (install) and reported.
//   - 9c.1: a command that fails checkEpoch is rejected, and a Change takes effect (applyChange).
//   - 9c.3: nothing is applied for a peer that has been removed or destroyed.
//   - 9d.1: a Split takes effect (applySplit).
//
//lab:gap 9a.3
func (s *Store) apply(t applyTask) {
	r := s.Engine.View().Replica(t.regionID)
	if r.Tombstone || r.PeerID != t.peerID {
		return
	}
	if t.snapshot != nil {
		r = s.install(r, t.snapshot)
		s.report(result{replica: r, installed: true})
	}
	for _, e := range t.entries {
		done := s.applyEntry(r, e)
		s.report(done)
		if r = done.replica; r.Tombstone {
			return
		}
	}
}

func (s *Store) applyEntry(r machine.Replica, e *eraftpb.Entry) result {
	r.Applied = machine.Position{Index: e.Index, Term: e.Term}
	c, ok := machine.CommandOf(e)
	if !ok {
		return s.skip(r, nil)
	}
	if err := checkEpoch(r.Region, c); err != nil {
		return s.skip(r, err)
	}
	switch {
	case c.Change != nil:
		return s.applyChange(r, c)
	case c.Split != nil:
		return s.applySplit(r, c.Split)
	}
	s.Engine.Write(machine.Batch{Ops: c.Write, Replicas: []machine.Replica{r}})
	done := result{replica: r}
	if c.Read {
		done.response = machine.Response{View: s.Engine.View(), Region: r.Region, Term: e.Term}
	}
	return done
}

// skip records an entry that has no effect.
func (s *Store) skip(r machine.Replica, why error) result {
	s.Engine.Write(machine.Batch{Replicas: []machine.Replica{r}})
	return result{replica: r, response: machine.Response{Err: why}}
}

// writeDurably writes a batch that changes more of a record than its applied index.
func (s *Store) writeDurably(b machine.Batch) {
	s.Engine.Write(b)
	s.Engine.Sync()
}
