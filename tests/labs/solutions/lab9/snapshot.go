package lab9

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// snapshots is what a peer remembers of the snapshots that it has asked the snapshot worker for.
//
//lab:gap 9b.2
type snapshots struct {
	building bool
	built    *eraftpb.Snapshot
}

// snapshotFor is called again and again by a leader's Raft while a member needs a snapshot. It
// returns one at minIndex or later whose descriptor has that member, or nil if it has none yet.
//
// The raft worker serves all regions, so it never builds a snapshot itself. The snapshot worker
// does (buildSnapshot), and has at most one task for a peer at a time.
//
//lab:gap 9b.2
func (p *Peer) snapshotFor(minIndex, to uint64) *eraftpb.Snapshot {
	built := p.snapshots.built
	p.snapshots.built = nil
	if built != nil && built.Metadata.Index >= minIndex && region.PeerByID(machine.DataOf(built).Region, to) != nil {
		return built
	}
	if !p.snapshots.building {
		p.snapshots.building = true
		s, regionID, peerID := p.store, p.regionID, p.id
		s.schedule(machine.SnapshotWorker, func() {
			built := s.buildSnapshot(regionID)
			s.notify(regionID, peerID, func(p *Peer) { p.snapshots = snapshots{built: built} })
		})
	}
	return nil
}

// buildSnapshot runs on the snapshot worker, and returns a snapshot of a region as the engine has
// it. Its Data is a machine.SnapshotData. Its Metadata has the Index, Term and ConfState of that
// same moment. It returns nil if the store no longer has an initialized replica of the region.
//
//lab:gap 9b.2
func (s *Store) buildSnapshot(regionID uint64) *eraftpb.Snapshot {
	view := s.Engine.View()
	r := view.Replica(regionID)
	if r.Region == nil {
		return nil
	}
	return &eraftpb.Snapshot{
		Data:     machine.SnapshotData{Region: r.Region, Rows: slices.Collect(view.Rows(r.Region))}.Encode(),
		Metadata: &eraftpb.SnapshotMetadata{Index: r.Applied.Index, Term: r.Applied.Term, ConfState: new(machine.ConfStateOf(r.Region))},
	}
}

// sendSnapshot sends a MsgSnapshot. When the transfer has ended, Raft must learn whether it has
// arrived, and like every call of Raft that happens on the raft worker.
//
//lab:gap 9b.2
func (p *Peer) sendSnapshot(m *machine.Message) {
	s := p.store
	s.Network.SendSnapshot(m, func(arrived bool) {
		s.notify(m.Region, m.From.Id, func(p *Peer) { p.raft.ReportSnapshot(m.To.Id, arrived) })
	})
}

// install runs on the applier. It replaces replica r by a snapshot's content, all at once and
// durably, and returns the new record. None of the replica's old rows stays, even if the snapshot's
// range is smaller. An uninitialized replica has no rows.
//
//lab:gap 9b.3
func (s *Store) install(r machine.Replica, snapshot *eraftpb.Snapshot) machine.Replica {
	data, old := machine.DataOf(snapshot), r.Region
	r.Region = data.Region
	r.Applied = machine.Position{Index: snapshot.Metadata.Index, Term: snapshot.Metadata.Term}
	s.writeDurably(machine.Batch{Clear: old, Ops: data.Rows, Replicas: []machine.Replica{r}})
	return r
}

// onInstalled is to a snapshot what onApplied is to an entry; r is the new record. A snapshot does
// not show which commands it contains, so a proposal whose index it covers gets a
// *region.Undetermined. A proposal beyond it is lost if the snapshot's last entry proves that.
//
//lab:gap 9b.3
func (p *Peer) onInstalled(r machine.Replica) {
	p.proposals.answer(p.undetermined("a snapshot has replaced the entry"), func(at machine.Position) bool { return at.Index <= r.Applied.Index })
	p.advance(r)
}

// recoverSnapshot is called before a peer starts whose log begins with a snapshot. The store may
// have crashed before it installed that snapshot, or long after. When the function returns, the
// engine is at the snapshot or beyond it, and has not gone back.
//
//lab:gap 9b.4
func (s *Store) recoverSnapshot(r machine.Replica, snapshot *eraftpb.Snapshot) {
	if r.Applied.Index < snapshot.Metadata.Index {
		s.install(r, snapshot)
	}
}
