package peer

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/logstore"
)

// Output collects the effects of one round. The worker passes the same Output to all its
// peers and then carries it out as a whole.
type Output struct {
	Group      *logstore.Group              // log writes; the worker provides it
	Stores     *Stores                      // as of when the peer's messages were taken; the worker provides it
	Uncompared bool                         // the store's disk may yet turn out to be an older copy; the worker provides it
	Messages   []*raft_serverpb.RaftMessage // may leave now
	AfterSync  []*raft_serverpb.RaftMessage // only after Group, and all earlier groups, are durable
	Persisted  []Mark                       // to report to the peers at that point
	Apply      []apply.Task
	Tasks      []Task
	Lifecycle  []Lifecycle // in order
	Roles      []RoleChange
	Rejections []Rejection // invalid messages, for logging

	Quarantined []Rejection // peers that were quarantined, and why
	Checked     []Checked   // finished consistency checks

	Counters Counters
	Err      error // the peer cannot go on, and with it this store

	envelope raft_serverpb.RaftMessage // memory for onCompact
	message  eraftpb.Message
}

// Mark names a Ready of a region.
type Mark struct{ Region, Number uint64 }

// RoleChange reports that a peer's role, term or leader has changed.
type RoleChange struct {
	Region, Peer uint64
	Role, Before raft.Role
	Term         uint64
	Leader       uint64 // peer id, 0 if unknown
}

// Rejection is a Raft message that was rejected.
type Rejection struct {
	Region uint64
	Err    error
}

// Counters count the work of peers.
type Counters struct {
	Proposals   uint64 // client writes put into entries
	Proposed    uint64 // entries they became
	ReadRounds  uint64 // read index rounds
	Reads       uint64 // reads answered by them
	Entries     uint64 // appended to the log
	Committed   uint64 // handed to apply
	Messages    uint64 // sent
	Turns       uint64 // calls of Output
	Rejected    uint64 // Raft messages that were invalid or dropped
	Refused     uint64 // proposals and reads rejected on admission
	Compactions uint64 // log compactions proposed
	Installs    uint64 // snapshots that replaced a log
}

// Add adds o to c.
func (c *Counters) Add(o Counters) {
	c.Proposals += o.Proposals
	c.Proposed += o.Proposed
	c.ReadRounds += o.ReadRounds
	c.Reads += o.Reads
	c.Entries += o.Entries
	c.Committed += o.Committed
	c.Messages += o.Messages
	c.Turns += o.Turns
	c.Rejected += o.Rejected
	c.Refused += o.Refused
	c.Compactions += o.Compactions
	c.Installs += o.Installs
}

// Reset empties the output for the next round and keeps its memory. The caller must first
// replace any slice that it has passed elsewhere.
func (o *Output) Reset() {
	clear(o.Messages)
	clear(o.Apply)
	clear(o.Tasks)
	clear(o.Rejections)
	clear(o.Lifecycle)
	o.Messages, o.Apply, o.Tasks, o.Roles = o.Messages[:0], o.Apply[:0], o.Tasks[:0], o.Roles[:0]
	o.Lifecycle, o.Rejections, o.Quarantined, o.Checked = o.Lifecycle[:0], o.Rejections[:0], nil, nil
	o.Counters, o.Err, o.message = Counters{}, nil, eraftpb.Message{}
}

// Task is background work that a peer wants done.
//
//sumtype:decl
type Task interface{ peerTask() }

// Heartbeat reports a region to the scheduler.
type Heartbeat struct{ Request *pdpb.RegionHeartbeatRequest }

// CheckSplit asks for a scan that measures a region and finds split keys. Measured is the
// answer. A Survey is not urgent: it only replaces an unknown or outdated size.
type CheckSplit struct {
	Region *metapb.Region
	Survey bool
}

// ReportSplit tells the scheduler of the regions that a split has made, from left to
// right.
type ReportSplit struct{ Regions []*metapb.Region }

// FindLeader asks the scheduler for the region's leader, and the leader whether this peer
// is still needed. It follows a long silence.
type FindLeader struct {
	Region *metapb.Region // as this peer knows it
	Self   *metapb.Peer
}

// WantDurable asks for a flush of the engine soon.
type WantDurable struct{}

func (*WantDurable) peerTask() {}
func (*FindLeader) peerTask()  {}
func (*Heartbeat) peerTask()   {}
func (*CheckSplit) peerTask()  {}
func (*ReportSplit) peerTask() {}

// Lifecycle is a change among the peers of a store. The owner of the table of
// regions (raftstore/lifecycle.go) carries it out.
//
//sumtype:decl
type Lifecycle interface{ lifecycle() }

// Replaced reports that a region has a new descriptor.
type Replaced struct{ Was, Now *metapb.Region }

// Unwanted asks the store to drop an uninitialised peer, which exists only in memory.
type Unwanted struct{ Region, Peer uint64 }

// Split reports that a region has become several. Created are the regions whose peers here
// must be created; the engine has their state. With Campaign these stand for election at
// once; Size is the estimated size of each. Damaged says why the rows of all of them are
// wrong here; empty when they are not.
type Split struct {
	Was, Now  *metapb.Region
	Created   []*metapb.Region
	Campaign  bool
	Size      Size
	Floor     uint64
	ResetTime uint64
	Damaged   string
}

func (*Replaced) lifecycle() {}
func (*Unwanted) lifecycle() {}
func (*Split) lifecycle()    {}
