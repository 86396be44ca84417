package peer

import (
	"cmp"
	"math/rand/v2"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/internal/lease"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Options are the inputs of New.
type Options struct {
	Config    *Config        // shared by all peers of a store
	Region    *metapb.Region // without peers when it is not known yet
	Self      *metapb.Peer
	Log       Log
	Applied   uint64 // the engine's applied index; Term is that entry's term
	Term      uint64
	Sequence  uint64                    // the engine's sequence number that covers Applied
	Snapshots bool                      // this store can build snapshots
	Broken    string                    // why the peer is quarantined; empty when it is not
	Halted    bool                      // with Broken: it can apply no more entries
	Kept      bool                      // with Broken: it stays until an operator discards it
	OldCopy   bool                      // the replica is part of an older copy of its store's disk
	Damaged   string                    // why its rows are wrong; empty when they are not
	Restarted bool                      // it may have voted before a restart
	UsedTerm  uint64                    // as in raft.Config
	Size      Size                      // the region's estimated size, if known
	Origin    region.Epoch              // of the descriptor with which the replica's history begins; zero if not known
	Merging   *raft_serverpb.MergeState // the merge that has closed the region, nil if it is open
	Rand      *rand.Rand
	NewRaft   NewRaft                   // nil means raft.New
	Metered   func(*metapb.Region) bool // as in raftstore.Options
}

// Peer is one replica of one region. It belongs to one raft worker.
type Peer struct {
	config    *Config
	self      *metapb.Peer
	region    *metapb.Region // immutable; replaced when apply reports a change
	log       Log
	storage   *storage
	raft      fullRaft
	can       abilities
	role      raft.RoleState
	successor uint64 // the target of the last transfer, until a leader is known; 0 if none

	contacts   contactList  // senders that are not members, as far as this peer knows
	silence    uint64       // ticks since this peer heard another one, while it does not lead
	leaderless int          // ticks for which this peer has known no leader
	origin     region.Epoch // as in Options

	notices      notices
	pendingSplit *pendingSplit // nil unless a tombstone arrived while a split may be pending
	unwritten    bool          // Raft's hard state has changed since it was last written

	heirs   *apply.Heirs // of a peer that was dissolved
	state   state        // changed by become only
	fault   fault
	damaged string // why its rows are wrong: it replicates but does not serve

	appliedIndex, appliedTerm uint64
	handedIndex               uint64 // the last index given to apply
	shapedIndex               uint64 // the last applied index that changed more than data
	eventfulIndex             uint64 // no later entry of the log is more than writes
	delayed                   bool   // the last entries given to apply can wait

	lastIndex uint64 // of the log, including writes in progress

	proposals proposals
	reads     readQueue[ReadReply]
	lease     lease.Lease
	gc        logGC
	snapshots snapshots
	estimate  estimate
	metered   func(*metapb.Region) bool // may be nil
	merge     merge
	reports   reports
	sleep     sleep

	consistency *consistency

	view      *View
	published *Published
}

// New creates a peer that resumes from its log.
func New(o Options) (*Peer, error) {
	p := &Peer{
		config: o.Config, self: o.Self, region: o.Region, log: o.Log, metered: o.Metered,
		appliedIndex: o.Applied, appliedTerm: o.Term, handedIndex: o.Applied,
		lastIndex: o.Log.LastIndex(), eventfulIndex: o.Log.LastIndex(),
		snapshots: snapshots{offered: o.Snapshots, version: region.EpochOf(o.Region).Version},
	}
	p.storage = &storage{p}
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
		ProposeWhileForced:  true, // only for Propose.DuringRecovery
		Applied:             o.Applied,
		Restarted:           o.Restarted,
		UsedTerm:            o.UsedTerm,
		Rand:                o.Rand,
	}, p.storage)
	if err != nil {
		return nil, errors.Wrapf(err, "region %d: start peer %d", o.Region.Id, o.Self.Id)
	}
	p.raft = withFallbacks(node)
	p.can = abilitiesOf(node)
	p.proposals = proposals{region: o.Region.Id}
	p.lease = lease.New(o.Config.Lease)
	p.published = &Published{}
	p.gc.flushed.OnApplied(o.Applied, o.Sequence)
	p.fault = fault{reason: o.Broken, halted: o.Halted, kept: o.Kept, oldCopy: o.OldCopy}
	p.damaged = o.Damaged
	if o.Broken != "" {
		p.become(quarantined)
	}
	if o.Size.Known() {
		p.estimate.guess(o.Size)
	}
	p.origin, p.merge.state = o.Origin, o.Merging
	p.role = raft.RoleState{Role: p.raft.Role(), Term: p.raft.Term(), Leader: p.raft.Leader()}
	p.replaceView()
	p.publish()
	return p, nil
}

// RegionID returns the id of the peer's region.
func (p *Peer) RegionID() uint64 { return p.region.Id }

// Published returns the state that other goroutines may read.
func (p *Peer) Published() *Published { return p.published }

func (p *Peer) leads() bool { return p.role.Role == raft.Leader }

// replaceView publishes a new role, term, leader or region.
func (p *Peer) replaceView() {
	if p.view != nil {
		p.view.endLease()
	}
	p.view = &View{
		Self:      p.self,
		Region:    p.region,
		Role:      p.role.Role,
		Term:      p.role.Term,
		Leader:    region.PeerByID(p.region, p.role.Leader),
		Successor: region.PeerByID(p.region, p.successor),

		Installing:  p.snapshots.installing(),
		Closed:      p.merge.closed(),
		Forced:      p.role.Forced,
		Into:        p.merge.state.GetTarget().GetId(),
		IntoEpoch:   region.EpochOf(p.merge.state.GetTarget()),
		Quarantined: cmp.Or(p.fault.reason, p.damaged),
		Kept:        p.fault.kept,
		OldCopy:     p.fault.oldCopy,
		Silent:      p.fault.reason != "",
		left:        p.isRemoved() || p.state == merged,
	}
	if p.role.Forced {
		lost := p.raft.Status().Lost
		p.view.lost = &lost
	}
	p.published.view.Store(p.view)
}

// publish updates the published indexes and the lease.
func (p *Peer) publish() {
	p.view.lease.Store(p.lease.Published())
	p.publishTrusts()
	p.published.committed.Store(p.raft.Committed())
	p.published.ShowApplied(p.appliedIndex)
	p.published.durable.Store(p.log.LastIndex())
	p.published.last.Store(p.lastIndex)
	p.published.asleep.Store(p.Asleep())
}

// Stop ends the lease and answers every waiting request. Proposals that are already in
// the log get region.Undetermined; all other requests get the given error.
func (p *Peer) Stop(refused error, why string) {
	p.lease.Withdraw()
	p.view.endLease()
	p.proposals.refuseWaiting(refused)
	p.proposals.abandon(why)
	p.refuseReads(refused)
}
