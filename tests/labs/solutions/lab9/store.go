package lab9

import (
	"fmt"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// Store holds the peers of one machine, and the queues of their workers.
//
//lab:given
type Store struct {
	machine.Machine

	peers   map[uint64]*Peer // by region; only the raft worker uses them
	router  router
	results []result // from the applier to the raft worker

	// tasks holds the queue of each other worker. A task uses the disks and its arguments, and
	// never a Peer.
	tasks map[machine.Worker][]func()
}

// Open starts a peer for each replica in the engine.
//
//lab:given
func Open(m machine.Machine) machine.Store {
	s := &Store{Machine: m, peers: map[uint64]*Peer{}, tasks: map[machine.Worker][]func(){}}
	s.router.mailboxes = map[uint64][]any{}
	for _, r := range s.Engine.View().Replicas() {
		if r.Tombstone {
			s.Logs.Delete(r.PeerID) // a crash may have interrupted its removal
		} else {
			s.startPeer(r)
		}
	}
	return s
}

// startPeer creates the peer of a replica that is in the engine, in place of any other peer of its
// region. It first completes what only one of the two disks has.
//
//lab:given
func (s *Store) startPeer(r machine.Replica) *Peer {
	switch log := s.Logs.Read(r.PeerID); {
	case log.Snapshot != nil:
		s.recoverSnapshot(r, log.Snapshot)
		r = s.Engine.View().Replica(r.RegionID)
	case r.Region != nil && log.Base.Index == 0:
		s.beginLog(r.PeerID)
	}
	p := &Peer{store: s, id: r.PeerID, regionID: r.RegionID, region: r.Region, applied: r.Applied.Index, senders: map[uint64]*metapb.Peer{}}
	var err error
	if p.raft, err = p.startRaft(); err != nil {
		panic(fmt.Sprintf("the Raft of peer %d does not start: %v", p.id, err))
	}
	s.peers[p.regionID] = p
	return p
}

// Work lets a worker do its next task, and reports whether it had one.
//
//lab:given
func (s *Store) Work(w machine.Worker) bool {
	if w == machine.RaftWorker {
		return s.runRaftWorker()
	}
	if len(s.tasks[w]) == 0 {
		return false
	}
	task := s.tasks[w][0]
	s.tasks[w] = s.tasks[w][1:]
	task()
	return true
}

// schedule queues a task for a worker other than the raft worker. Each worker does its tasks in
// order, but may be far behind.
//
//lab:given
func (s *Store) schedule(w machine.Worker, task func()) { s.tasks[w] = append(s.tasks[w], task) }

// report passes a result from the applier to the raft worker.
//
//lab:given
func (s *Store) report(r result) { s.results = append(s.results, r) }
