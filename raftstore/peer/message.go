package peer

import (
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/raftframe"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Msg is an input of a peer. The set is closed; see life.go and handle.go.
//
//sumtype:decl
type Msg interface{ peerMsg() }

// Propose asks for a write to be replicated.
type Propose struct {
	Ref   region.Ref
	Term  uint64 // when not 0, rejected unless proposed in exactly this term
	Link  region.Link
	Entry []byte // of this write alone, in apply's encoding, made for Ref.Epoch.Version
	Ops   int    // operations in it
	Alone bool   // must not share an entry with other writes
	Reply apply.Reply

	// DuringRecovery lets a forced leader take the write. It is for the floor (force_lead.go).
	DuringRecovery bool
}

// ProposeAdmin asks for an administrative command: to be replicated, or, where it
// concerns this peer alone, to be done.
type ProposeAdmin struct {
	Ref     region.Ref
	Command *raft_cmdpb.AdminRequest
	Reply   apply.Reply // may be an apply.AdminReply
}

// Read waits until an engine snapshot would show every write acknowledged before the request.
type Read struct {
	Ref    region.Ref
	Index  uint64 // the index to wait for, if the caller knows it; 0 asks a quorum
	Insist bool   // a lease was not enough: ask a quorum, even if that wakes the group
	Reply  ReadReply
}

// ReadReply receives the single answer to a Read: the view under which the read may
// proceed, or an error, which may be ErrLeaseRenewed. It must not block.
type ReadReply interface{ AnswerRead(*View, error) }

// RaftMessage came from another store and has been checked to be for this peer.
type RaftMessage struct{ Message *raft_serverpb.RaftMessage }

// Compact is a RaftMessage in its compact form. It has the same effect.
type Compact struct{ Message *raftframe.Message }

// Tick is one tick of the store's clock. Durable is the engine's durable
// sequence number at that time.
type Tick struct{ Durable uint64 }

// Persisted reports that the log writes up to the Ready of that number are durable.
type Persisted struct{ Number uint64 }

// Applied reports that the apply worker has written entries up to a point.
type Applied struct{ Result apply.Result }

// Unreachable reports that messages to that store were lost.
type Unreachable struct{ Store uint64 }

// Report asks a leader to report its region to the scheduler at the next tick.
type Report struct{}

// Measured is the result of a scan of the region at Version. An unknown Size means that
// the scan did not reach the end. Cut means that a split has been requested.
type Measured struct {
	Version uint64
	Size    Size
	Cut     bool

	HeavyKeys uint64 // no fewer rows hold half of the region's bytes; 0 if that is unknown
}

// Campaign asks the peer to stand for election now.
type Campaign struct{}

// Nap is the infrequent substitute for Tick while a peer hibernates.
type Nap struct{ Durable uint64 }

// StoreChanged reports that the store's entry in Output.Stores has changed.
type StoreChanged struct{ Store uint64 }

func (*Propose) peerMsg()      {}
func (*ProposeAdmin) peerMsg() {}
func (*Read) peerMsg()         {}
func (RaftMessage) peerMsg()   {}
func (Compact) peerMsg()       {}
func (Tick) peerMsg()          {}
func (Persisted) peerMsg()     {}
func (*Applied) peerMsg()      {}
func (Unreachable) peerMsg()   {}
func (Report) peerMsg()        {}
func (Measured) peerMsg()      {}
func (Campaign) peerMsg()      {}
func (Nap) peerMsg()           {}
func (StoreChanged) peerMsg()  {}
