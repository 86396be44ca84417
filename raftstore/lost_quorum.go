package raftstore

import (
	"context"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// When regions have lost their majorities permanently, the scheduler collects the state of
// the remaining stores (StoreReport) and sends them a plan (Recover). It repeats this until
// all regions have recovered. A store rejects a step that no longer applies, and its next
// report shows that.
//
// A recovered region may lack versions, so a read of its past could succeed with a part of the
// keys. The plan therefore has a floor, below which reads fail. It is in the region's log before the
// demotion that lets the region serve, or in the initial state of a new region (heirs.go).

// Recover begins this store's steps of the plan.
func (s *Store) Recover(plan *pdpb.RecoveryPlan) {
	fields := extpb.RecoveryPlan(plan)
	for _, id := range fields.FloorRegions().All() { // first, because a demotion waits for the floor
		s.raiseRecoveryFloor(id, fields.Floor())
	}
	for _, id := range plan.GetForceLeader().GetEnterForceLeaders() {
		m, reply := s.router.find(id), s.logStep(id, "lead without a majority")
		if m == nil || !m.send(&peer.ForceLead{Lost: plan.ForceLeader.FailedStores, Reply: reply}) {
			reply.Answer(&region.NotFound{Region: id})
		}
	}
	for _, d := range plan.GetDemotes() {
		s.demote(d)
	}
	s.createHeirs(plan)
	for _, id := range plan.GetTombstones() {
		if m := s.router.find(id); m != nil {
			s.logStep(id, "remove a replica whose keys belong to other regions now").Answer(nil)
			s.destroySource(m)
		}
	}
}

// raiseRecoveryFloor has a region's leader replicate the floor. Every replica applies it to reads at
// once, because an older copy that completes a majority lets the region serve without a demotion.
func (s *Store) raiseRecoveryFloor(id, floor uint64) {
	m := s.router.find(id)
	if m == nil || m.floor.Load() >= floor {
		return
	}
	m.recoveryFloor.Store(max(floor, m.recoveryFloor.Load()))

	view := m.published.View()
	if view.Role != raft.Leader {
		return
	}
	ref := region.Ref{Region: id, Epoch: region.EpochOf(view.Region)}
	command := &apply.Command{Version: ref.Epoch.Version, Floor: floor}
	m.send(&peer.Propose{
		Ref: ref, Entry: apply.AppendWrite(nil, command), Ops: command.Len(), DuringRecovery: true,
		Reply: s.logStep(id, "end reads of the past"),
	})
}

// logStep returns a reply that logs the outcome of a step of the plan.
func (s *Store) logStep(id uint64, step string) replyFunc {
	return func(err error) {
		if err != nil {
			s.logger.Info("recovery step rejected", "region", id, "step", step, "err", err)
			return
		}
		s.logger.Warn("recovery after a lost majority", "region", id, "step", step)
	}
}

// demote proposes to turn lost voters into learners. A forced leader demotes the voters that it
// leads without, whichever the plan names. It serves nothing until they are all demoted, and the
// scheduler no longer counts one as lost whose store has received its missing replica.
func (s *Store) demote(d *pdpb.DemoteFailedVoters) {
	m := s.router.find(d.GetRegionId())
	if m == nil || m.floor.Load() < m.recoveryFloor.Load() {
		return
	}
	view := m.published.View()
	now, lost := view.Region, view.Lost()
	if lost == nil {
		for _, p := range d.FailedVoters {
			lost = append(lost, p.GetId())
		}
	}
	changes := &raft_cmdpb.ChangePeerV2Request{}
	for _, id := range lost {
		if p := region.PeerByID(now, id); p != nil && p.Role != metapb.PeerRole_Learner {
			changes.Changes = append(changes.Changes, &raft_cmdpb.ChangePeerRequest{
				ChangeType: eraftpb.ConfChangeType_AddLearnerNode,
				Peer:       &metapb.Peer{Id: p.Id, StoreId: p.StoreId, Role: metapb.PeerRole_Learner},
			})
		}
	}
	if len(changes.Changes) == 0 || region.Joint(now) {
		return // done, or its leader is about to end the change under way
	}
	if self := region.PeerOn(now, s.options.StoreID); self.GetRole() == metapb.PeerRole_Learner { // no voter is left
		changes.Changes = append(changes.Changes, &raft_cmdpb.ChangePeerRequest{
			ChangeType: eraftpb.ConfChangeType_AddNode, Peer: &metapb.Peer{Id: self.Id, StoreId: self.StoreId},
		})
	}
	reply := s.logStep(d.RegionId, "demote lost voters")
	s.SubmitAdmin(region.Ref{Region: d.RegionId, Epoch: region.EpochOf(now)},
		&raft_cmdpb.AdminRequest{CmdType: raft_cmdpb.AdminCmdType_ChangePeerV2, ChangePeerV2: changes},
		func(_ *raft_cmdpb.AdminResponse, err error) { reply.Answer(err) })
}

// Discard gives up a quarantined replica that is kept because it may hold the only copy of
// committed writes (see package peer). The replica is removed once the region has a
// replacement. Discard returns region.NotFound if the region is not here, and peer.NotKept
// for any other replica.
func (s *Store) Discard(ctx context.Context, id uint64) error {
	_, err := await(ctx, func(done func(any, error)) {
		s.SubmitDiscard(id, func(err error) { done(nil, err) })
	})
	return err
}

// SubmitDiscard is Discard without waiting. It calls done once; done must not block.
func (s *Store) SubmitDiscard(id uint64, done func(error)) {
	logged := replyFunc(func(err error) {
		if err == nil {
			s.logger.Warn("kept replica discarded at an operator's request", "region", id)
		}
		done(err)
	})
	m := s.router.find(id)
	switch {
	case m == nil:
		done(&region.NotFound{Region: id})
	case !m.send(&peer.Discard{Reply: logged}):
		done(s.stopping())
	}
}
