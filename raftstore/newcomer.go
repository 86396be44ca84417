package raftstore

import (
	"fmt"
	"math/rand/v2"
	"sync"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/admission"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// newcomerTimeouts is how many election time-outs a newcomer, a peer that does not know its
// region yet, waits for another message. A leader sends several in each.
const newcomerTimeouts = 10

// maxNewcomers bounds the newcomers, and so the memory that unknown senders can occupy.
const maxNewcomers = 1024

// createNewcomer creates the peer to which m is addressed (see package peer), except in these cases:
//
//   - This store has destroyed that peer or a later one of the region: the message is late.
//   - The state of an earlier peer is still here, and will be deleted.
//   - Another region overlaps the range. If that region lags, a pending split or merge will
//     make room, and a split creates the peer itself. It may also have missed its removal
//     or merge, so it asks its members.
//
// Splits create their peers under the same lock, so a region never has two peers here. The
// peer of a split replaces a newcomer.
func (s *Store) createNewcomer(m *raft_serverpb.RaftMessage) error {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	switch {
	case s.state.Load() == stopped:
		return s.stopping()
	case s.router.find(m.RegionId) != nil:
		return nil // another message was faster
	case s.newcomers >= maxNewcomers:
		return &region.Busy{Region: m.RegionId, Reason: "too many peers wait for their region"}
	}
	if err := s.admitNewcomer(m); err != nil {
		return err
	}
	unknown := &metapb.Region{Id: m.RegionId}
	self := &metapb.Peer{Id: m.ToPeer.Id, StoreId: m.ToPeer.StoreId, Role: m.ToPeer.Role}
	p, err := peer.New(peer.Options{
		Config:    s.peerConfig,
		NewRaft:   s.options.NewRaft,
		Metered:   s.options.Metered,
		Region:    unknown,
		Self:      self,
		Log:       &lateLog{store: s.options.Log, id: m.RegionId},
		Restarted: true,
		Snapshots: s.snapshots != nil,
		Rand:      rand.New(rand.NewPCG(s.options.Rand.Uint64(), m.RegionId)),
	})
	if err != nil {
		return err
	}
	s.newcomers++
	_, nothing := apply.InitialState(unknown, 0, 0)
	s.register(p, apply.NewApplier(unknown, nothing), false)
	s.logger.Info("peer waits for its region", "region", m.RegionId, "peer", self.Id, "leader", m.FromPeer.Id)
	return nil
}

func (s *Store) admitNewcomer(m *raft_serverpb.RaftMessage) error {
	refuse := func(format string, args ...any) error {
		return &admission.BadMessage{Region: m.RegionId, What: fmt.Sprintf(format, args...)}
	}
	if _, ok := s.options.Log.Region(m.RegionId); ok {
		return refuse("the log of an earlier peer is still here")
	}
	// Check this before reading the engine: the leader retries with every heartbeat.
	if others := s.index.Overlapping(&metapb.Region{StartKey: m.StartKey, EndKey: m.EndKey}); len(others) > 0 {
		s.checkStale(others[0])
		return refuse("it overlaps region %d on this store", others[0].Id)
	}
	local, err := recovery.RegionState(s.options.Engine, m.RegionId)
	if err != nil {
		return err
	}
	if local != nil {
		if local.State != raft_serverpb.PeerState_Tombstone {
			return refuse("the region's state is stored, and its peer is about to be created")
		}
		if apply.Forbids(local, m.ToPeer) {
			return refuse("peer %d, or a later one, was destroyed on this store", m.ToPeer.Id)
		}
	}
	return nil
}

// replaceNewcomer removes a region's newcomer and reports whether there was one.
// REQUIRES: s.lifecycle is held, or no loop runs yet.
func (s *Store) replaceNewcomer(id uint64) bool {
	m := s.router.find(id)
	if m == nil || m.published.View().Initialised() {
		return false
	}
	s.newcomers--
	s.remove(m)
	return true
}

// dropNewcomer removes a newcomer that has timed out, unless it has accepted a snapshot later in
// the same round: its log then begins, and needs the peer and the file.
// REQUIRES: s.lifecycle is held.
func (s *Store) dropNewcomer(e *peer.Unwanted) {
	m := s.router.find(e.Region)
	if m == nil {
		return
	}
	if v := m.published.View(); v.Self.Id == e.Peer && !v.Installing && s.replaceNewcomer(e.Region) {
		s.dropSnapshots(e.Region)
		s.logger.Info("uninitialised peer removed; no leader contacts it", "region", e.Region, "peer", e.Peer)
	}
}

// lateLog is the log of a region that has none before its first snapshot. It
// belongs to the peer's raft worker.
type lateLog struct {
	store *logstore.Store
	id    uint64
	log   *logstore.Region
}

func (l *lateLog) begun() bool {
	if l.log == nil {
		l.log, _ = l.store.Region(l.id)
	}
	return l.log != nil
}

func (l *lateLog) HardState() eraftpb.HardState {
	if l.begun() {
		return l.log.HardState()
	}
	return eraftpb.HardState{}
}

func (l *lateLog) FirstIndex() uint64 {
	if l.begun() {
		return l.log.FirstIndex()
	}
	return 1
}

func (l *lateLog) LastIndex() uint64 {
	if l.begun() {
		return l.log.LastIndex()
	}
	return 0
}

func (l *lateLog) Bytes() int64 {
	if l.begun() {
		return l.log.Bytes()
	}
	return 0
}

func (l *lateLog) Term(index uint64) (uint64, error) {
	switch {
	case l.begun():
		return l.log.Term(index)
	case index == 0:
		return 0, nil
	}
	return 0, raft.ErrUnavailable
}

func (l *lateLog) Entries(lo, hi, maxBytes uint64) ([]*eraftpb.Entry, error) {
	if l.begun() {
		return l.log.Entries(lo, hi, maxBytes)
	}
	return nil, raft.ErrUnavailable
}

// earlyVotes keeps requests for a vote that arrived before the region did. The
// stores of a new region learn of it at slightly different times; a candidate
// whose first request is lost would wait for a whole election time-out.
type earlyVotes struct {
	mu   sync.Mutex
	kept []*raft_serverpb.RaftMessage // oldest first; one of every sender and region
}

// maxEarlyVotes bounds the memory that unknown senders can occupy. It has room for the
// votes of two candidates for every region of the largest split.
const maxEarlyVotes = 4096

// keep stores m if it is a vote request, and reports whether it is.
func (v *earlyVotes) keep(m *raft_serverpb.RaftMessage) bool {
	switch m.Message.MsgType {
	case eraftpb.MessageType_MsgRequestVote, eraftpb.MessageType_MsgRequestPreVote:
	default:
		return false
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	kept := v.kept[:0]
	for _, old := range v.kept {
		if old.RegionId != m.RegionId || old.FromPeer.Id != m.FromPeer.Id {
			kept = append(kept, old)
		}
	}
	if len(kept) >= maxEarlyVotes {
		kept = append(kept[:0], kept[1:]...)
	}
	v.kept = append(kept, m)
	return true
}

// take removes and returns the requests kept for a region.
func (v *earlyVotes) take(region uint64) (found []*raft_serverpb.RaftMessage) {
	v.mu.Lock()
	defer v.mu.Unlock()
	kept := v.kept[:0]
	for _, m := range v.kept {
		if m.RegionId == region {
			found = append(found, m)
		} else {
			kept = append(kept, m)
		}
	}
	clear(v.kept[len(kept):])
	v.kept = kept
	return found
}
