package raftstore

import (
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/snap"
)

// Status is a store at one moment.
type Status struct {
	StoreID   uint64 `json:"store_id"`
	ClusterID uint64 `json:"cluster_id"`

	ClusterIDText uint64 `json:"cluster_id_text,string"` // for programs that round the number

	Regions   []RegionStatus `json:"regions"` // by id
	Counters  Counters       `json:"counters"`
	Log       logstore.Stats `json:"log"`
	Snapshots snap.Status    `json:"snapshots"`
}

// RegionStatus is one region's peer on this store. Its indexes are not read atomically.
type RegionStatus struct {
	ID        uint64       `json:"id"`
	Epoch     region.Epoch `json:"epoch"`
	Peer      uint64       `json:"peer"`
	Replicas  int          `json:"replicas"`
	Members   []Member     `json:"members"`
	Joint     bool         `json:"joint,omitempty"` // a change of several members is not complete
	Role      string       `json:"role"`
	Leads     bool         `json:"leads"`
	Lease     bool         `json:"lease"` // it may answer reads alone
	Term      uint64       `json:"term"`
	Leader    uint64       `json:"leader"`       // peer id, 0 if unknown
	LeaderOn  uint64       `json:"leader_store"` // store id, 0 if unknown
	Committed uint64       `json:"committed"`
	Applied   uint64       `json:"applied"`
	Floor     uint64       `json:"floor,omitempty"`
	ResetTime uint64       `json:"reset_time,omitempty"`
	Durable   uint64       `json:"durable"`
	First     uint64       `json:"first"` // of the log
	Last      uint64       `json:"last"`

	// LeaderCommitted is the leader's commit index when it last sent entries or found that
	// this replica lags. It is 0 if neither has happened since the store was opened.
	LeaderCommitted uint64 `json:"leader_committed,omitempty"`

	Asleep bool `json:"asleep,omitempty"`

	// MergesInto is the target of this region's pending merge, or 0.
	MergesInto uint64 `json:"merges_into,omitempty"`

	// Quarantined is the reason for the peer's quarantine, or empty.
	Quarantined string `json:"quarantined,omitempty"`

	// Kept is true if the quarantined peer may hold the only copy of committed writes. It
	// stays until an operator discards it.
	Kept bool `json:"kept,omitempty"`

	// Inconsistent is true if the last check found no majority of replicas with the same data.
	Inconsistent bool `json:"inconsistent,omitempty"`
}

// Member is a replica in a region's descriptor.
type Member struct {
	Peer  uint64 `json:"peer"`
	Store uint64 `json:"store"`
	Role  string `json:"role"` // voter, learner, or on the way from one to the other
}

func membersOf(r *metapb.Region) (members []Member) {
	members = slices.Grow(members, len(r.GetPeers()))
	for _, p := range r.GetPeers() {
		members = append(members, Member{p.Id, p.StoreId, strings.ToLower(p.Role.String())})
	}
	return members
}

// Counters count the store's work since it was opened. They show the cost of an operation
// without a clock.
type Counters struct {
	Proposals      uint64 `json:"proposals"`        // client writes put into entries
	ProposedEntry  uint64 `json:"proposed_entries"` // entries they became
	LogEntries     uint64 `json:"log_entries"`      // entries appended to logs
	LogWrites      uint64 `json:"log_writes"`       // one sync each
	Messages       uint64 `json:"messages"`         // sent to other stores
	Turns          uint64 `json:"turns"`            // of peers, in the rounds of raft workers
	Rejected       uint64 `json:"rejected_messages"`
	Refused        uint64 `json:"refused"` // on admission in the peer
	AppliedEntries uint64 `json:"applied_entries"`
	Commands       uint64 `json:"commands"` // client writes applied
	Ops            uint64 `json:"ops"`      // keys written
	EngineWrites   uint64 `json:"engine_writes"`
	EngineBytes    uint64 `json:"engine_bytes"`
	RefusedAtApply uint64 `json:"refused_at_apply"`
	LeaseReads     uint64 `json:"lease_reads"`
	QuorumReads    uint64 `json:"quorum_reads"`
	ReplicaReads   uint64 `json:"replica_reads"`
	PeerReads      uint64 `json:"peer_reads"` // not answered at once by lease: they went through the peer
	ReadRounds     uint64 `json:"read_rounds"`
	Compactions    uint64 `json:"compactions"`
	Installs       uint64 `json:"installs"` // snapshots that replaced a region
	Checks         uint64 `json:"checks"`   // consistency checks that reached a verdict
}

type counters struct {
	proposals, proposed, logEntries, logWrites, messages, rejected, refused  atomic.Uint64
	applied, commands, ops, engineWrites, engineBytes, refusedAtApply        atomic.Uint64
	leaseReads, quorumReads, replicaReads, readRounds, compactions, installs atomic.Uint64
	checks, peerReads, turns                                                 atomic.Uint64
}

func (c *counters) addPeers(p *peer.Counters) {
	add := func(to *atomic.Uint64, n uint64) {
		if n > 0 {
			to.Add(n)
		}
	}
	add(&c.proposals, p.Proposals)
	add(&c.proposed, p.Proposed)
	add(&c.logEntries, p.Entries)
	add(&c.messages, p.Messages)
	add(&c.turns, p.Turns)
	add(&c.rejected, p.Rejected)
	add(&c.refused, p.Refused)
	add(&c.readRounds, p.ReadRounds)
	add(&c.compactions, p.Compactions)
	add(&c.installs, p.Installs)
}

func (c *counters) read() Counters {
	return Counters{
		Proposals: c.proposals.Load(), ProposedEntry: c.proposed.Load(),
		LogEntries: c.logEntries.Load(), LogWrites: c.logWrites.Load(),
		Messages: c.messages.Load(), Turns: c.turns.Load(), Rejected: c.rejected.Load(), Refused: c.refused.Load(),
		AppliedEntries: c.applied.Load(), Commands: c.commands.Load(), Ops: c.ops.Load(),
		EngineWrites: c.engineWrites.Load(), EngineBytes: c.engineBytes.Load(), RefusedAtApply: c.refusedAtApply.Load(),
		LeaseReads: c.leaseReads.Load(), QuorumReads: c.quorumReads.Load(), ReplicaReads: c.replicaReads.Load(),
		ReadRounds: c.readRounds.Load(), Compactions: c.compactions.Load(), Installs: c.installs.Load(),
		Checks: c.checks.Load(), PeerReads: c.peerReads.Load(),
	}
}

// Status describes the store.
func (s *Store) Status() Status {
	status := Status{
		StoreID: s.options.StoreID, ClusterID: s.options.ClusterID, ClusterIDText: s.options.ClusterID,
		Counters: s.counters.read(), Log: s.options.Log.Stats(),
	}
	now := s.now()
	if s.options.Snapshots != nil {
		status.Snapshots = s.options.Snapshots.Status()
	}
	members := s.sortedMembers()
	status.Regions = slices.Grow(status.Regions, len(members))
	for _, m := range members {
		status.Regions = append(status.Regions, s.statusWithLog(m, now))
	}
	return status
}

// RegionStatus describes this store's replica of a region, if it has one. It does not wake a
// hibernating region.
func (s *Store) RegionStatus(id uint64) (_ RegionStatus, found bool) {
	m := s.router.find(id)
	if m == nil {
		return RegionStatus{}, false
	}
	return s.statusWithLog(m, s.now()), true
}

func (s *Store) statusWithLog(m *member, now time.Duration) RegionStatus {
	r := statusOf(m, now)
	if log, ok := s.options.Log.Region(m.region); ok {
		r.First = log.FirstIndex()
	}
	return r
}

func statusOf(m *member, now time.Duration) RegionStatus {
	v, p := m.published.View(), m.published
	return RegionStatus{
		ID: m.region, Epoch: region.EpochOf(v.Region), Peer: v.Self.Id, Replicas: len(v.Region.Peers),
		Members: membersOf(v.Region), Joint: region.Joint(v.Region),
		Role: v.Role.String(), Leads: v.Role == raft.Leader, Lease: v.MayRead(now) && !v.Closed, Term: v.Term,
		Leader: v.Leader.GetId(), LeaderOn: v.Leader.GetStoreId(),
		Committed: p.Committed(), Applied: p.Applied(), Floor: m.floor.Load(), ResetTime: m.reset.Load(),
		Durable: p.Durable(), Last: p.Last(), LeaderCommitted: m.leaderCommitted.Load(),
		Asleep: p.Asleep(), MergesInto: v.Into, Quarantined: v.Quarantined, Kept: v.Kept, Inconsistent: p.Inconsistent(),
	}
}

// countRegions brings the gauges up to date.
func (s *Store) countRegions() {
	members, leaders, inconsistent := 0, 0, 0
	for m := range s.router.all() {
		members++
		if m.published.Inconsistent() {
			inconsistent++
		}
		if m.published.View().Role == raft.Leader {
			leaders++
		}
	}
	s.metrics.regions.Set(float64(members))
	s.metrics.leaders.Set(float64(leaders))
	s.metrics.inconsistent.Set(float64(inconsistent))
	s.consistency.leaders = leaders
}

// Regions returns the descriptors of this store's regions in key order.
func (s *Store) Regions() []*metapb.Region { return s.index.All() }

// Led yields the descriptor and the applied index of each region that this store leads, in no
// particular order. Unlike Status, it allocates nothing for a region, so it suits polling.
func (s *Store) Led() iter.Seq2[*metapb.Region, uint64] {
	return func(yield func(*metapb.Region, uint64) bool) {
		for m := range s.router.all() {
			if v := m.published.View(); v.Role == raft.Leader && !yield(v.Region, m.published.Applied()) {
				return
			}
		}
	}
}

// RegionFor returns the region that contains key, or nil if this store has none.
func (s *Store) RegionFor(key []byte) *metapb.Region { return s.index.ByKey(key) }
