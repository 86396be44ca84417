package sim

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab2/group"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// node stands between a peer and its Raft, and checks that the peer keeps Raft's contract.
type node struct {
	s            *Store
	raft         peer.Raft
	id, regionID uint64

	ready     raft.Ready // the last one
	sent      map[*eraftpb.Message]bool
	persisted uint64 // the number of a Ready
	delivered uint64 // the last index that a Ready has given to the applier
	snapshot  uint64 // the index of the last snapshot in a Ready
	applied   uint64 // as Raft was told

	changes    map[uint64]bool // the commands that were passed to ApplyConfChange, by ID
	unreported []report
	stepped    *eraftpb.Message // the last one
	heartbeat  machine.Heartbeat
}

// report is a call of ReportSnapshot.
type report struct {
	to      uint64
	arrived bool
}

// transferrer is a node whose Raft transfers leadership.
type transferrer struct{ *node }

func (n transferrer) TransferLeader(to uint64) error {
	n.checkRunning("TransferLeader")
	return n.raft.(peer.Transferrer).TransferLeader(to)
}

// Transfers reports whether the solution's Raft can transfer leadership.
func (c *Cluster) Transfers() bool {
	_, ok := c.Leader(Low).node(Low).raft.(peer.Transferrer)
	return ok
}

func (s *Store) newNode(cfg raft.Config, storage raft.Storage) (peer.Raft, error) {
	r, found := owner(s.View(), cfg.ID)
	switch base := s.logs[cfg.ID].Base.Index; {
	case !found:
		s.Failf("a Raft's ID is the id of a peer whose record is in the engine", "Config.ID is %d", cfg.ID)
	case r.Applied.Index < base:
		s.Failf("a snapshot that has reached the log is installed, also after a crash", "peer %d starts with its engine at %d and a log that begins after %d", cfg.ID, r.Applied.Index, base)
	case r.Region != nil && base == 0:
		s.Failf("a new region's log begins after Origin", "peer %d starts with %s", cfg.ID, describeLog(s.logs[cfg.ID]))
	case max(cfg.Applied, base) != r.Applied.Index:
		s.Failf("a peer resumes at the engine's applied index, so that each entry takes effect once", "peer %d has applied %d, and Config.Applied is %d", cfg.ID, r.Applied.Index, cfg.Applied)
	}
	n := &node{s: s, id: cfg.ID, regionID: r.RegionID, applied: r.Applied.Index, sent: map[*eraftpb.Message]bool{}, changes: map[uint64]bool{}}
	var err error
	if n.raft, err = s.c.o.NewRaft(cfg, storageOf{storage, n}); err != nil {
		return nil, err
	}
	s.nodes[n.id] = n
	n.draw(raft.Follower, n.raft.Status().Term)
	if _, ok := n.raft.(peer.Transferrer); ok {
		return transferrer{n}, nil
	}
	return n, nil
}

func (n *node) draw(role raft.Role, term uint64) {
	n.s.c.t.Timeline().State(n.s.name, fmt.Sprint("region ", n.regionID), role.String(), term)
}

func (n *node) checkWorker(method string) {
	if w := n.s.worker; w != machine.RaftWorker && w != starting {
		n.s.Failf("only the raft worker uses a peer and its Raft; others use Store.notify", "the %s calls %s of peer %d", w, method, n.id)
	}
}

func (n *node) checkRunning(method string) {
	n.checkWorker(method)
	if n.s.node(n.regionID) != n {
		n.s.Failf("a removed peer is destroyed, and takes no further part", "peer %d still gets a call of %s", n.id, method)
	}
}

func (n *node) Status() raft.Status {
	n.checkWorker("Status")
	return n.raft.Status()
}

func (n *node) Tick() {
	n.checkRunning("Tick")
	n.raft.Tick()
}

func (n *node) Step(m *eraftpb.Message) error {
	n.checkRunning("Step")
	if m.To != n.id {
		n.s.Failf("a message reaches only the peer that it names", "peer %d gets one for peer %d", n.id, m.To)
	}
	n.stepped = m
	return n.raft.Step(m)
}

func (n *node) Propose(data, context []byte) (index, term uint64, err error) {
	return n.propose(data, false, func() (uint64, uint64, error) { return n.raft.Propose(data, context) })
}

func (n *node) ProposeConfChange(cc *eraftpb.ConfChangeV2) (index, term uint64, err error) {
	return n.propose(cc.Context, true, func() (uint64, uint64, error) { return n.raft.ProposeConfChange(cc) })
}

func (n *node) Ready() raft.Ready {
	n.checkRunning("Ready")
	n.checkHandled()
	rd := n.raft.Ready()
	n.ready = rd
	clear(n.sent)
	if rd.Role != nil {
		n.s.c.t.Logf("%4d %v has peer %d of region %d as %v in term %d", n.s.c.now, n.s, n.id, n.regionID, rd.Role.Role, rd.Role.Term)
		n.draw(rd.Role.Role, rd.Role.Term)
	}
	if rd.Snapshot != nil {
		n.snapshot, n.delivered = rd.Snapshot.Metadata.Index, rd.Snapshot.Metadata.Index
	}
	for _, e := range rd.Committed {
		h := n.s.c.history
		if e.Index == h.last(n.regionID).Index+1 {
			h.commit(n.regionID, e)
			n.s.logf("commits in region %d: %v", n.regionID, h.last(n.regionID))
		}
		if known := h.at(n.regionID, e.Index); known == nil || known.Term != e.Term {
			n.s.Failf("Raft commits the same entries on every peer; try the product's Raft", "peer %d commits entry %d of term %d", n.id, e.Index, e.Term)
		}
		n.delivered = e.Index
	}
	return rd
}

// unwritten names a part of the last Ready that is not in the log, or returns "".
func (n *node) unwritten() string {
	rd, log := n.ready, n.s.logs[n.id]
	switch hard := log.HardState; {
	case rd.HardState != nil && (hard.Term != rd.HardState.Term || hard.Vote != rd.HardState.Vote || hard.Commit != rd.HardState.Commit):
		return fmt.Sprintf("the hard state with term %d, vote %d and commit %d", rd.HardState.Term, rd.HardState.Vote, rd.HardState.Commit)
	case rd.Snapshot != nil && log.Base.Index != rd.Snapshot.Metadata.Index:
		return "the snapshot"
	}
	for _, e := range rd.Entries {
		if log.Entry(e.Index).GetTerm() != e.Term {
			return fmt.Sprint("entry ", e.Index)
		}
	}
	return ""
}

// checkHandled checks that the last Ready was carried out.
func (n *node) checkHandled() {
	if part := n.unwritten(); part != "" {
		n.s.Failf(oneLogWrite, "peer %d has not written %s", n.id, part)
	}
	if n.ready.MustSync && n.persisted < n.ready.Number {
		n.s.Failf("Raft must learn that a Ready is durable", "peer %d has not called Persisted(%d)", n.id, n.ready.Number)
	}
	r := n.s.Replica(n.regionID).Region
	for _, m := range slices.Concat(n.ready.Messages, n.ready.MessagesAfterSync) {
		if !n.sent[m] && r != nil && region.PeerByID(r, m.To) != nil {
			n.s.Failf("all of a Ready's Messages and MessagesAfterSync are sent, to the peers of the present descriptor", "%s is not", group.Describe(m))
		}
	}
}

func (n *node) Persisted(number uint64) {
	n.checkRunning("Persisted")
	if part := n.unwritten(); part != "" {
		n.s.Failf("Persisted is called only after the whole Ready is in the log", "peer %d has not written %s", n.id, part)
	}
	n.persisted = number
	n.raft.Persisted(number)
}

func (n *node) ApplyConfChange(cc *eraftpb.ConfChangeV2) (eraftpb.ConfState, error) {
	n.checkWorker("ApplyConfChange")
	r := n.request(cc.Context)
	if entry := r.committed(); entry == nil || entry.rejected != nil {
		n.s.Failf("Raft's members change only when the descriptor does", "peer %d calls ApplyConfChange for %v, which has had no effect", n.id, r)
	}
	n.changes[r.ID] = true
	return n.raft.ApplyConfChange(cc)
}

func (n *node) AppliedTo(index uint64) {
	n.checkWorker("AppliedTo")
	if r := n.s.Replica(n.regionID); !r.Tombstone {
		if index > r.Applied.Index {
			n.s.Failf("Raft learns that an entry is applied only after the engine has it", "peer %d calls AppliedTo(%d) with its engine at %d", n.id, index, r.Applied.Index)
		}
		entry := n.s.c.history.at(n.regionID, index)
		if index > n.applied && index != n.snapshot && entry.command.Change != nil && entry.rejected == nil && !n.changes[entry.command.ID] {
			n.s.Failf("Raft learns of a change of members, by ApplyConfChange, before AppliedTo covers it", "peer %d has passed over %v", n.id, entry)
		}
	}
	n.applied = max(n.applied, index)
	n.raft.AppliedTo(index)
}

func (n *node) ReportSnapshot(to uint64, arrived bool) {
	n.checkRunning("ReportSnapshot")
	at := slices.Index(n.unreported, report{to, arrived})
	if at < 0 {
		n.s.Failf(snapshotsAreReported, "peer %d calls ReportSnapshot(%d, %v), and no transfer to that peer has ended so", n.id, to, arrived)
	}
	n.unreported = slices.Delete(n.unreported, at, at+1)
	n.raft.ReportSnapshot(to, arrived)
}

const snapshotsAreReported = "Raft must learn how each transfer of a snapshot has ended, or it waits for ever"

// checkInformed checks that Raft knows all that has happened in the background.
func (n *node) checkInformed(r machine.Replica) {
	if n.applied != r.Applied.Index {
		n.s.Failf("the applier reports each entry and snapshot, and Raft learns of it by AppliedTo", "the engine has peer %d at %d, and its Raft knows of %d", n.id, r.Applied.Index, n.applied)
	}
	for _, owed := range n.unreported {
		n.s.Failf(snapshotsAreReported, "peer %d has not called ReportSnapshot(%d, %v)", n.id, owed.to, owed.arrived)
	}
}
