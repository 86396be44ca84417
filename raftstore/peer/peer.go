package peer

import (
	"cmp"
	"math/rand/v2"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Options make a peer.
type Options struct {
	Config    *Config        // shared by all peers of a store
	Region    *metapb.Region // without peers when it is not known yet
	Self      *metapb.Peer
	Log       Log
	Applied   uint64 // what the engine shows, and the term of that entry
	Term      uint64
	Sequence  uint64                    // the engine's sequence number that covers Applied
	Snapshots bool                      // this store can build snapshots
	Broken    string                    // why the peer is out of service; empty when it is not
	Halted    bool                      // and can apply nothing more
	Kept      bool                      // and stays until an operator gives it up
	OldCopy   bool                      // the replica is part of an older copy of its store's disk
	Damaged   string                    // why its rows are wrong; empty when they are not
	Restarted bool                      // it may have voted in an earlier life
	UsedTerm  uint64                    // as in raft.Config
	Size      Size                      // about what the region holds, if that is known
	Origin    region.Epoch              // of the descriptor with which the replica's history begins; zero if not known
	Merging   *raft_serverpb.MergeState // what has closed the region, nil if it is open
	Rand      *rand.Rand
	NewRaft   NewRaft // nil means raft.New
}

// Peer is one replica of one region. It belongs to one raft worker.
type Peer struct {
	config    *Config
	self      *metapb.Peer
	region    *metapb.Region // immutable; replaced when apply reports a change
	log       Log
	raft      fullRaft
	role      raft.RoleState
	successor uint64 // whom leadership was handed on to, until somebody leads; 0 if to nobody

	contacts contacts     // who is not a member, as far as this peer knows
	silence  uint64       // ticks since this peer heard another one, while it does not lead
	origin   region.Epoch // as in Options

	notices      notices
	pendingSplit *pendingSplit // nil until the peer is told to go and has to find something out
	forcible     bool          // the Raft is a ForceLeader
	unwritten    bool          // Raft's hard state has changed since it was last written

	state   state // changed by become only
	fault   fault
	damaged string // why it serves nobody, though it keeps its log; empty when it does

	appliedIndex, appliedTerm uint64
	handedIndex               uint64 // the last index given to apply
	shapedIndex               uint64 // the last applied index that changed more than data

	lastIndex uint64 // of the log, what is being written included

	proposals proposals
	reads     reads
	lease     lease
	gc        logGC
	snapshots snapshots
	estimate  estimate
	merge     merge
	reports   reports
	sleep     sleep

	consistency *consistency

	view      *View
	published *Published
}

// New makes a peer that goes on from its log.
func New(o Options) (*Peer, error) {
	p := &Peer{
		config: o.Config, self: o.Self, region: o.Region, log: o.Log,
		appliedIndex: o.Applied, appliedTerm: o.Term, handedIndex: o.Applied,
		lastIndex: o.Log.LastIndex(),
		snapshots: snapshots{offered: o.Snapshots, version: region.EpochOf(o.Region).Version},
	}
	node, err := o.NewRaft.create(raft.Config{
		ID:                  o.Self.Id,
		ElectionTicks:       o.Config.ElectionTicks,
		ElectionTicksMax:    o.Config.ElectionTicksMax,
		HeartbeatTicks:      o.Config.HeartbeatTicks,
		PreVote:             true,
		CheckQuorum:         true,
		MaxMessageBytes:     o.Config.MaxMessageBytes,
		MaxInflightMessages: o.Config.MaxInflightMessages,
		MaxInflightBytes:    o.Config.MaxInflightBytes,
		MaxUncommittedBytes: o.Config.MaxUncommittedBytes,
		MaxCommittedBytes:   o.Config.MaxCommittedBytes,
		Applied:             o.Applied,
		Restarted:           o.Restarted,
		UsedTerm:            o.UsedTerm,
		Rand:                o.Rand,
	}, (*storage)(p))
	if err != nil {
		return nil, errors.Wrapf(err, "region %d: start peer %d", o.Region.Id, o.Self.Id)
	}
	p.raft = withFallbacks(node)
	_, p.merge.supported = node.(Merger)
	_, p.forcible = node.(ForceLeader)
	p.proposals = proposals{region: o.Region.Id}
	p.lease = lease{length: o.Config.Lease}
	p.published = &Published{}
	p.gc.onApplied(o.Applied, o.Sequence)
	p.fault = fault{reason: o.Broken, halted: o.Halted, kept: o.Kept, oldCopy: o.OldCopy}
	p.damaged = o.Damaged
	if o.Broken != "" {
		p.become(quarantined)
	}
	if o.Size.Known() {
		p.estimate.set(o.Size)
	}
	p.origin, p.merge.state = o.Origin, o.Merging
	p.role = raft.RoleState{Role: p.raft.Role(), Term: p.raft.Term(), Leader: p.raft.Leader()}
	p.replaceView()
	p.publish()
	return p, nil
}

// RegionID names the region.
func (p *Peer) RegionID() uint64 { return p.region.Id }

// Published is the part that others may read.
func (p *Peer) Published() *Published { return p.published }

func (p *Peer) leads() bool { return p.role.Role == raft.Leader }

// replaceView shows others a new role, term, leader or region.
func (p *Peer) replaceView() {
	if p.view != nil {
		p.view.lease.Store(0)
	}
	p.view = &View{
		Self:   p.self,
		Region: p.region,
		Role:   p.role.Role,
		Term:   p.role.Term,
		Leader: region.PeerByID(p.region, p.role.Leader),
		Heir:   region.PeerByID(p.region, p.successor),

		Installing:  p.snapshots.installing(),
		Closed:      p.merge.closed(),
		Forced:      p.role.Forced,
		Into:        p.merge.state.GetTarget().GetId(),
		Quarantined: cmp.Or(p.fault.reason, p.damaged),
		Kept:        p.fault.kept,
		OldCopy:     p.fault.oldCopy,
	}
	p.published.view.Store(p.view)
}

// publish brings the numbers and the lease up to date.
func (p *Peer) publish() {
	p.view.lease.Store(p.lease.published())
	p.published.committed.Store(p.raft.Committed())
	p.published.ShowApplied(p.appliedIndex)
	p.published.durable.Store(p.log.LastIndex())
	p.published.last.Store(p.lastIndex)
	p.published.asleep.Store(p.Asleep())
}

// Stop answers everybody who waits here: what has no place in the log with
// refused, the rest with an undetermined outcome.
func (p *Peer) Stop(refused error, why string) {
	p.lease.withdraw()
	p.view.lease.Store(0)
	p.proposals.refuseWaiting(refused)
	p.proposals.abandon(why)
	p.reads.refuse(refused)
}
