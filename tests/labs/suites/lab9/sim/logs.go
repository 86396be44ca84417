package sim

import (
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// logsOf is a store's Raft logs.
type logsOf struct{ *Store }

func (s logsOf) Read(peerID uint64) machine.Log { return s.logs[peerID] }

// owner returns the record of a peer that is not destroyed.
func owner(v machine.View, peerID uint64) (_ machine.Replica, found bool) {
	for _, r := range v.Replicas() {
		if r.PeerID == peerID && !r.Tombstone {
			return r, true
		}
	}
	return machine.Replica{}, false
}

func (s logsOf) Write(peerID uint64, w machine.LogWrite) {
	s.touchDisk()
	r, found := owner(s.View(), peerID)
	if !found {
		s.Failf("a log is written under the id of a peer that has a replica", "%d is no such id", peerID)
	}
	old := s.logs[peerID].HardState
	log := s.logs[peerID].With(w)
	hard := log.HardState
	s.logs[peerID] = log
	if w.Begin || w.Snapshot != nil || len(w.Entries) > 0 || hard.Term != old.Term || hard.Vote != old.Vote {
		s.logf("writes the log of peer %d, which now has %s", peerID, describeLog(log))
	}
	switch outside := hard.Commit < log.Base.Index || hard.Commit > log.LastIndex() || hard.Term < log.Base.Term; {
	case hard.Term < old.Term || hard.Term == old.Term && old.Vote != 0 && hard.Vote != old.Vote:
		s.Failf("a peer never forgets its term or its vote", "peer %d had term %d and vote %d, and now has %s", peerID, old.Term, old.Vote, describeLog(log))
	case outside && (w.Begin || r.Region != nil && log.Base.Index == 0):
		s.Failf("a new region's log begins after Origin, with Origin committed and at least its term", "peer %d has %s", peerID, describeLog(log))
	case outside:
		s.Failf(oneLogWrite, "a crash would now leave peer %d with %s", peerID, describeLog(log))
	}
	if w.Snapshot != nil {
		s.checkFree(machine.DataOf(w.Snapshot).Region)
	}
}

const oneLogWrite = "a Ready's hard state, snapshot and entries go to the log, in one write"

func (s logsOf) checkFree(accepted *metapb.Region) {
	for _, r := range s.View().Replicas() {
		log := s.logs[r.PeerID]
		switch {
		case r.RegionID == accepted.Id || r.Tombstone:
		case r.Region != nil && region.Overlap(r.Region, accepted):
			s.Failf("a snapshot must not overlap another replica", "one of %s is accepted beside %s", describeRegion(accepted), describeRegion(r.Region))
		case log.Base.Index > r.Applied.Index && region.Overlap(s.c.history.at(r.RegionID, log.Base.Index).region, accepted):
			s.Failf("a snapshot must not overlap another that waits to be installed", "one of %s is accepted beside one of %s",
				describeRegion(accepted), describeRegion(machine.DataOf(log.Snapshot).Region))
		}
	}
}

func (s logsOf) Compact(peerID, index uint64) {
	s.touchDisk()
	r, found := owner(s.View(), peerID)
	if !found || s.logs[peerID].Entry(index) == nil {
		return
	}
	s.logf("compacts the log of peer %d up to index %d", peerID, index)
	switch durable := s.views[0].Replica(r.RegionID).Applied.Index; {
	case s.worker != machine.LogGCWorker:
		s.Failf("logs are compacted by the log GC worker, so that no other waits for the sync", "the %s does it", s.worker)
	case index > r.Applied.Index:
		s.Failf("only applied entries are compacted", "peer %d drops entries up to %d, and has applied %d", peerID, index, r.Applied.Index)
	case index > durable:
		s.Failf("the engine is synced before entries are dropped", "peer %d drops entries up to %d, and a crash could take its engine back to %d", peerID, index, durable)
	}
	s.logs[peerID] = s.logs[peerID].Compacted(index)
}

func (s logsOf) Delete(peerID uint64) {
	s.touchDisk()
	if _, found := owner(s.views[0], peerID); found {
		s.Failf("a log is deleted only after its tombstone is durable", "a crash would now start peer %d without its log and its vote", peerID)
	}
	if _, found := s.logs[peerID]; found {
		s.logf("deletes the log of peer %d", peerID)
		delete(s.logs, peerID)
	}
}
