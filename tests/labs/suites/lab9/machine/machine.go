package machine

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Machine is everything outside a store. Only Engine and Logs outlast a crash.
type Machine struct {
	StoreID   uint64
	Config    Config
	Engine    Engine
	Logs      Logs
	Network   Network
	Scheduler Scheduler

	// NewRaft creates a node of the Raft that the solution has chosen. The steps watch the node's
	// calls, so every peer must get its node here.
	NewRaft peer.NewRaft
}

// Config holds a store's settings. A zero turns its work off.
type Config struct {
	Raft raft.Config // for every peer; it lacks ID and Applied, and its other fields are right as they are

	LogLimit       uint64 // a log with more applied entries is compacted
	SplitBytes     int    // a region with more bytes of keys and values is split
	SplitTicks     int    // between two checks of a region's size
	HeartbeatTicks int    // between two heartbeats of an unchanged region
	LookupTicks    int    // between two questions whether a peer is still a member
}

// Store is the solution, as the machine calls it. Tick, Receive and Submit only fill queues.
type Store interface {
	// Tick passes one unit of time.
	Tick()

	// Receive takes a message from another store.
	Receive(*Message)

	// Submit takes a command from a client or from the scheduler.
	Submit(Command, Callback)

	// Work lets a worker do its next task, and reports whether it had one. The product's workers
	// are goroutines. Here the machine takes turns among them, and may let any of them fall behind.
	Work(Worker) bool
}

// Open starts a store on what the machine's disks hold.
type Open func(Machine) Store

// Worker names one of a store's workers.
type Worker string

// The workers of a store.
const (
	RaftWorker     Worker = "raft worker"
	Applier        Worker = "applier"
	LogGCWorker    Worker = "log GC worker"
	SnapshotWorker Worker = "snapshot worker"
	SplitWorker    Worker = "split worker"
)

// Workers lists all workers.
var Workers = []Worker{RaftWorker, Applier, LogGCWorker, SnapshotWorker, SplitWorker}

// Message is a message of Raft, addressed to a peer on another store.
type Message struct {
	Region   uint64
	From, To *metapb.Peer
	Epoch    region.Epoch // of the sender's descriptor; zero if it has none yet
	Raft     *eraftpb.Message
}

// Network may lose, delay, repeat and reorder messages. Its methods do not wait.
type Network interface {
	// Send sends any message but a MsgSnapshot.
	Send(*Message)

	// SendSnapshot sends a MsgSnapshot in the background. Later it calls done once, with whether the
	// message has reached the other store.
	SendSnapshot(m *Message, done func(arrived bool))
}

// Scheduler is the connection to the scheduler. Its methods do not wait, and a call may be lost.
// The scheduler's orders arrive through Store.Submit.
type Scheduler interface {
	// Heartbeat reports a region that this store leads.
	Heartbeat(Heartbeat)

	// AskSplit asks for an order to split r at key. The order brings the new ids.
	AskSplit(r *metapb.Region, key []byte)

	// Lookup later calls found with the scheduler's descriptor of a region, if it has one. That
	// descriptor may be older than the store's.
	Lookup(region uint64, found func(*metapb.Region))
}

// Heartbeat is a leader's report of its region.
type Heartbeat struct {
	Region  *metapb.Region
	Leader  *metapb.Peer
	Term    uint64
	Pending []*metapb.Peer // the peers that may need a snapshot, which the scheduler does not count on
}
