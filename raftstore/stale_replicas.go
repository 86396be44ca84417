package raftstore

import (
	"cmp"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/recovery"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// A replica of a merge's source can miss the merge (peer/merge.go). Its Raft group is then
// gone, and no leader sends it the missing entries.
//
//  1. The stale replica starts an election or asks its members (askMembers). A store that
//     has applied the merge answers from its tombstone, which names the target. The answer
//     is final, because an applied merge is committed.
//  2. If the target's replica on this store lags too, or has yet to be split off a region
//     that lags, it will claim the source, so the source stays. If no such replica is
//     expected, or a snapshot has taken it past the merge, the store destroys the source
//     like a removed replica.
//  3. If the target's replica needs a snapshot, that overlaps the source. The store
//     destroys the source first, and the leader sends the snapshot again.
//
// In the third case the target's replica may still receive the merge through the log, from
// another leader with a longer log. It would wait for a destroyed source, so it is
// quarantined and replaced.

// answerFromTombstone answers a peer of a region that this store has merged into another.
// The answer names the target, unless the peer was removed before the merge.
func (s *Store) answerFromTombstone(m *raft_serverpb.RaftMessage) {
	local, err := recovery.RegionState(s.options.Engine, m.RegionId)
	if err != nil {
		s.logger.Warn("cannot read a region's state to answer a stale peer", "region", m.RegionId, "err", err)
		return
	}
	if _, ended := apply.TakenOver(local); !ended {
		return
	}
	if by := s.router.find(local.MergeState.Target.GetId()); by != nil && by.published.View().Kept {
		return // the other replicas may have lost that merge too
	}
	self := region.PeerOn(local.Region, s.options.StoreID)
	if self == nil {
		return
	}
	answer := &raft_serverpb.RaftMessage{
		RegionId: m.RegionId, FromPeer: self, ToPeer: m.FromPeer, RegionEpoch: local.Region.RegionEpoch, IsTombstone: true,
	}
	switch other := region.PeerByID(local.Region, m.FromPeer.GetId()); {
	case other == nil && epochOf(m.RegionEpoch).ConfVer < region.EpochOf(local.Region).ConfVer:
		// The sender was removed before the merge, and no leader is left to notify it. All
		// replicas that merged knew of the removal.
	case other != nil && other.StoreId == m.FromPeer.GetStoreId():
		answer.MergeTarget = local.MergeState.Target
	default:
		return
	}
	s.sendAll([]*raft_serverpb.RaftMessage{answer})
}

// askMembers asks the stores of a region's other members whether the peer self is stale.
func (s *Store) askMembers(r *metapb.Region, self *metapb.Peer) {
	var questions []*raft_serverpb.RaftMessage
	for _, p := range r.Peers {
		if p.Id != self.Id {
			questions = append(questions, &raft_serverpb.RaftMessage{
				RegionId: r.Id, FromPeer: self, ToPeer: p, RegionEpoch: r.RegionEpoch,
				ExtraMsg: &raft_serverpb.ExtraMessage{Type: raft_serverpb.ExtraMessageType_MsgCheckStalePeer},
			})
		}
	}
	s.sendAll(questions)
}

// checkStale calls askMembers for a region that occupies the range of another one.
func (s *Store) checkStale(held *metapb.Region) {
	if m := s.router.find(held.Id); m != nil {
		s.askMembers(held, m.published.View().Self)
	}
}

// onTakenOver handles the report that a region was merged on another store. It destroys the
// replica unless the target may still claim it here.
func (s *Store) onTakenOver(source *member, m *raft_serverpb.RaftMessage) {
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	s.claims.End(m.RegionId, m.MergeTarget)
	if s.awaitsSplit(m.MergeTarget.Id) {
		return // a crash undid the target's split; the target will claim the source after it
	}
	if by := s.router.find(m.MergeTarget.Id); by != nil {
		now := by.published.View()
		if !now.Initialised() && now.Installing {
			return // its snapshot may be older than the merge; the source will ask again
		}
		if now.Initialised() && region.EpochOf(now.Region).Version < m.MergeTarget.RegionEpoch.Version {
			return
		}
	} else if s.expects(m.MergeTarget, m.RegionId) {
		return
	}
	s.destroySource(source)
}

// expects reports whether an absent target may yet be split off a region other than the
// source. Such a region overlaps the target, and has an older version.
//
// A region that is known to be merged counts only if its own merge came first, so two sources
// never wait for each other. For example, B merges into A, N is split off A where B was, and C
// merges into N. While A lags here, only B overlaps N. C waits for B, and B for A.
// REQUIRES: s.lifecycle is held.
func (s *Store) expects(target *metapb.Region, source uint64) bool {
	return slices.ContainsFunc(s.index.Overlapping(target), func(held *metapb.Region) bool {
		latest := cmp.Or(s.claims.EndOf(held.Id), held)
		return held.Id != source && region.EpochOf(latest).Version < target.RegionEpoch.Version
	})
}

// awaitsSplit reports whether a region has a log that is not retired, but no peer.
// REQUIRES: s.lifecycle is held.
func (s *Store) awaitsSplit(id uint64) bool {
	_, logged := s.options.Log.Region(id)
	return logged && s.router.find(id) == nil && !s.retiredLogs.Has(id)
}

// makeRoom destroys a merged source that blocks a snapshot of its target. If no merge of
// the source is known, it asks the source's members.
func (s *Store) makeRoom(source *metapb.Region, by *metapb.Region) {
	ended := s.claims.EndOf(source.Id)
	if ended == nil {
		s.checkStale(source)
	}
	if ended == nil || ended.Id != by.Id || region.EpochOf(by).Version < region.EpochOf(ended).Version {
		return
	}
	if m := s.router.find(source.Id); m != nil {
		s.logger.Info("a merged region blocks a snapshot of its target", "region", source.Id, "target", by.Id)
		s.destroySource(m)
	}
}

// destroySource destroys the replica of a region that was merged on another store, unless a
// target here has claimed it.
func (s *Store) destroySource(source *member) {
	if s.claims.Find(source.region) == nil {
		source.send(peer.Tombstone{TakenOver: true})
	}
}

// missSource reports whether a claim's source was destroyed on this store. If so, it
// quarantines the target.
func (s *Store) missSource(c *apply.Claim) (missed bool, err error) {
	local, err := recovery.RegionState(s.options.Engine, c.Source.Id)
	if err != nil || local.GetState() != raft_serverpb.PeerState_Tombstone {
		return false, err
	}
	if self := region.PeerOn(c.Source, s.options.StoreID); self != nil && !apply.Forbids(local, self) {
		return false, nil // an earlier peer's tombstone stays until this one has installed its snapshot
	}

	s.router.send(c.Target, &peer.SourceLost{
		Err: errors.Errorf("region %d, which it would take over, was destroyed on this store", c.Source.Id),
	})
	return true, nil
}

// findLeader asks whether a peer that has long had no contact is still a member. The
// scheduler only names the leader to ask: the region may yet lose, in a crash, a change
// that it has reported.
func (s *Store) findLeader(t *peer.FindLeader) {
	s.askMembers(t.Region, t.Self)
	s.reporter.offer(worker.Find{Region: t.Region.Id, Found: func(r *metapb.Region, leader *metapb.Peer) {
		if r == nil || leader == nil || region.EpochOf(r).ConfVer < region.EpochOf(t.Region).ConfVer || region.PeerByID(r, t.Self.Id) != nil {
			return // the peer is a member, or the scheduler does not know
		}
		s.logger.Info("the scheduler no longer lists this replica; asking the leader", "region", r.Id, "peer", t.Self.Id, "leader", leader.Id)
		s.sendAll([]*raft_serverpb.RaftMessage{{
			RegionId: r.Id, FromPeer: t.Self, ToPeer: leader, RegionEpoch: t.Region.RegionEpoch,
			ExtraMsg: &raft_serverpb.ExtraMessage{Type: raft_serverpb.ExtraMessageType_MsgCheckStalePeer},
		}})
	}})
}
