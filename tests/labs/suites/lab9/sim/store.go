package sim

import (
	"fmt"
	"math/rand/v2"
	"runtime/debug"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// Besides its workers, a store's code runs in these two places.
const (
	starting machine.Worker = "start of the store"
	outside  machine.Worker = "caller's goroutine"
)

// Store is one machine, and the solution that runs on it.
type Store struct {
	ID uint64

	// CrashWhen, unless it is nil, is asked before each change of a disk. If it returns true, the
	// store crashes without that change.
	CrashWhen func() bool

	RejectProposals bool // Raft pretends that it has too many uncommitted entries

	Tasks map[machine.Worker]int // how many each worker has done
	Syncs int                    // of the engine

	c        *Cluster
	name     string
	views    []machine.View // of the engine: the durable one, and one for each later batch
	logs     map[uint64]machine.Log
	paused   map[machine.Worker]bool
	isolated bool
	process
}

// process is what a store loses in a crash.
type process struct {
	solution machine.Store // nil while the store is down
	worker   machine.Worker
	nodes    map[uint64]*node // by peer
	open     []*Request       // not answered yet
	unsynced string           // a change of a record that still needs a sync
	leftover uint64           // a destroyed peer for which the applier may still have work, or 0
	crashing bool
	checked  bool // the store has not been called since its raft worker was last found idle
}

func newStore(c *Cluster, id uint64) *Store {
	return &Store{
		ID: id, c: c, name: fmt.Sprint("store ", id), views: []machine.View{{}},
		logs: map[uint64]machine.Log{}, paused: map[machine.Worker]bool{}, Tasks: map[machine.Worker]int{},
	}
}

func (s *Store) String() string { return s.name }

func (s *Store) logf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	s.c.t.Logf("%4d %v %s", s.c.now, s, text)
	s.c.t.Timeline().Note(s.name, text)
}

// Failf ends the run, with the rule that this store has broken and what was seen.
func (s *Store) Failf(rule, format string, args ...any) {
	s.c.t.Timeline().Blame(s.name)
	s.c.t.Fatalf("rule: %s\nseen: on %v, %s", rule, s, fmt.Sprintf(format, args...))
}

// Up reports whether the store runs.
func (s *Store) Up() bool { return s.solution != nil }

// Start opens the solution on the store's disks.
func (s *Store) Start() {
	s.c.t.Logf("%4d %v starts", s.c.now, s)
	s.c.t.Timeline().Start(s.name)
	s.nodes = map[uint64]*node{}
	config := s.c.o.Config
	config.Raft = raft.Config{
		ElectionTicks: ElectionTicks, ElectionTicksMax: 2 * ElectionTicks, HeartbeatTicks: 2, PreVote: true, CheckQuorum: true,
		MaxMessageBytes: 1 << 20, MaxInflightMessages: 64, Rand: rand.New(rand.NewPCG(s.c.t.Rand().Uint64(), s.ID)),
	}
	s.call(starting, func() {
		s.solution = s.c.o.Open(machine.Machine{
			StoreID: s.ID, Config: config, Engine: engineOf{s}, Logs: logsOf{s}, Network: networkOf{s}, Scheduler: schedulerOf{s}, NewRaft: s.newNode,
		})
		for _, r := range s.View().Replicas() {
			if !r.Tombstone && s.nodes[r.PeerID] == nil {
				s.Failf("every peer gets its Raft from Store.NewRaft", "peer %d has not", r.PeerID)
			}
		}
	})
}

// Crash cuts the power. The engine keeps some of its batches since the last sync.
func (s *Store) Crash() {
	kept := s.c.t.Rand().IntN(len(s.views))
	s.c.t.Logf("%4d %v CRASHES, and its engine loses the last %d batches", s.c.now, s, len(s.views)-1-kept)
	s.c.t.Timeline().Crash(s.name)
	s.views, s.process, s.CrashWhen = []machine.View{s.views[kept]}, process{}, nil
	clear(s.paused)
}

// Restart crashes the store, and starts it at once.
func (s *Store) Restart() {
	s.Crash()
	s.Start()
}

// Flush makes the engine durable, as an engine does by itself now and then.
func (s *Store) Flush() { s.views = []machine.View{s.View()} }

// Pause keeps a worker from its tasks.
func (s *Store) Pause(w machine.Worker) {
	s.logf("has its %s paused", w)
	s.paused[w] = true
}

// Resume undoes Pause.
func (s *Store) Resume(w machine.Worker) {
	if s.paused[w] {
		s.logf("has its %s resumed", w)
		delete(s.paused, w)
	}
}

// Isolate cuts the store off from the other stores. Clients and the scheduler still reach it.
func (s *Store) Isolate() {
	s.logf("is cut off from the other stores")
	s.isolated = true
}

// Reconnect undoes Isolate.
func (s *Store) Reconnect() {
	if s.isolated {
		s.logf("is connected again")
		s.isolated = false
	}
}

// mend ends all faults of the store.
func (s *Store) mend() {
	s.CrashWhen = nil
	s.Reconnect()
	for _, w := range machine.Workers {
		s.Resume(w)
	}
	if !s.Up() {
		s.Start()
	}
}

// View returns the content of the engine.
func (s *Store) View() machine.View { return s.views[len(s.views)-1] }

// Replica returns the engine's record of a region.
func (s *Store) Replica(id uint64) machine.Replica { return s.View().Replica(id) }

// Peer returns the store's latest peer of a region.
func (s *Store) Peer(id uint64) *metapb.Peer {
	return &metapb.Peer{Id: s.Replica(id).PeerID, StoreId: s.ID}
}

// Log returns the log of the store's peer of a region.
func (s *Store) Log(id uint64) machine.Log { return s.logs[s.Replica(id).PeerID] }

// Status returns the status of the store's Raft of a region, which is zero if none runs.
func (s *Store) Status(id uint64) raft.Status {
	if n := s.node(id); n != nil {
		return n.raft.Status()
	}
	return raft.Status{}
}

// node returns the running Raft of a region, or nil.
func (s *Store) node(id uint64) *node {
	if r := s.Replica(id); !r.Tombstone {
		return s.nodes[r.PeerID]
	}
	return nil
}

// call runs code of the solution, unless the store is down. A crash unwinds that code with a panic.
func (s *Store) call(w machine.Worker, f func()) {
	if !s.Up() && w != starting {
		return
	}
	defer func() {
		if cause := recover(); s.crashing {
			s.Crash()
		} else if cause != nil {
			s.failByPanic(cause)
		}
	}()
	s.worker, s.checked = w, s.checked && w != outside
	f()
	if s.unsynced != "" {
		s.Failf("a batch that changes more of a record than Applied must be synced at once", "the %s has written %s without Engine.Sync", w, s.unsynced)
	}
}

// failByPanic ends the run, while the stack still has the calls that have panicked.
func (s *Store) failByPanic(cause any) {
	verdict, reason := judge.Crash(fmt.Sprintf("panic: %v\n\n%s", cause, debug.Stack()))
	if verdict == judge.Failed && s.worker == machine.Applier && s.leftover != 0 {
		s.Failf(destroyedAppliesNothing, "peer %d was destroyed before all of its entries were applied, and then the applier ends in a %s", s.leftover, reason)
	}
	s.c.t.Timeline().Blame(s.name)
	s.c.t.End(verdict, reason)
}

// touchDisk is called before each change of a disk.
func (s *Store) touchDisk() {
	if s.crashing || s.CrashWhen != nil && s.CrashWhen() {
		s.crashing = true
		panic("the power is cut")
	}
}

// work gives a worker a turn. A worker without a task must have left nothing undone.
func (s *Store) work(w machine.Worker) (worked bool) {
	if s.paused[w] {
		return false
	}
	s.call(w, func() { worked = s.solution.Work(w) })
	switch {
	case !s.Up():
	case worked:
		s.Tasks[w]++
		s.checked = false
	case w == machine.RaftWorker && !s.checked:
		s.checked = true
		s.checkPeers()
		s.checkOpenRequests()
	case w == machine.Applier:
		s.leftover = 0
		s.checkApplied()
	}
	return worked
}

// checkPeers is called when the raft worker is idle.
func (s *Store) checkPeers() {
	for _, r := range s.View().Replicas() {
		n := s.nodes[r.PeerID]
		switch _, hasLog := s.logs[r.PeerID]; {
		case r.Tombstone && hasLog:
			s.Failf("a removed peer is destroyed, and leaves only a tombstone", "peer %d still has its log", r.PeerID)
		case r.Tombstone:
		case n == nil || r.Region != nil && s.logs[r.PeerID].Base.Index == 0:
			s.Failf("every replica has a running peer", "nothing has started %s", describeReplica(r))
		default:
			n.checkInformed(r)
			n.checkHeartbeat(r)
		}
	}
}

// checkApplied is called when the applier is idle.
func (s *Store) checkApplied() {
	for _, r := range s.View().Replicas() {
		if n := s.nodes[r.PeerID]; n != nil && !r.Tombstone && r.Applied.Index < n.delivered {
			s.Failf("the applier applies all that Raft delivers: snapshots, and also empty and rejected entries",
				"it is idle with peer %d at index %d, although Raft has delivered %v", n.id, r.Applied.Index, s.c.history.at(n.regionID, n.delivered))
		}
	}
}
