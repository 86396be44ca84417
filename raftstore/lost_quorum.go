package raftstore

import (
	"context"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/extpb"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// When regions have lost their majorities permanently, the scheduler collects the state of
// the remaining stores (StoreReport) and sends them a plan (Recover). It repeats this until
// all regions have recovered. A store rejects a step that no longer applies, and its next
// report shows that.

// StoreReport returns this store's report for a step of a recovery.
func (s *Store) StoreReport(step uint64) *pdpb.StoreReport {
	report := &pdpb.StoreReport{PeerReports: s.PeerReports(), Step: step}
	extpb.StoreReport(report).AddComplete(true)
	if s.options.Restored {
		extpb.StoreReport(report).AddRestored(true)
	}
	return report
}

// PeerReports describes the replicas of this store that have a log. The term in a report's hard
// state is that of the last log entry, so that the scheduler can find the most complete
// log. A recovery goes on without a replica that is not reported, so none may be skipped.
func (s *Store) PeerReports() []*pdpb.PeerReport {
	var reports []*pdpb.PeerReport
	for _, m := range s.sortedMembers() {
		if report := s.peerReport(m); report != nil {
			reports = append(reports, report)
		}
	}
	return reports
}

// peerReport returns nil for a peer that has no data and has acknowledged none.
func (s *Store) peerReport(m *member) *pdpb.PeerReport {
	log, ok := s.options.Log.Region(m.region)
	arrived := s.arrivals.find(m.region) // before the view: it is held until the view has the region
	v := m.published.View()
	if !ok || !v.Initialised() && arrived == nil {
		return nil
	}
	last := log.LastIndex()
	term, err := log.Term(last)
	for err != nil && log.LastIndex() != last { // the log was just truncated or replaced
		last = log.LastIndex()
		term, err = log.Term(last)
	}
	report := &pdpb.PeerReport{
		RaftState: &raft_serverpb.RaftLocalState{
			HardState: &eraftpb.HardState{Term: term, Commit: m.published.Committed()}, LastIndex: last,
		},
		RegionState:   reportedState(v),
		IsForceLeader: v.Forced,
		AppliedIndex:  m.published.Applied(),
	}
	if !v.Initialised() {
		report.RegionState.Region = arrived.snapshot.Region
	}
	switch {
	case v.OldCopy:
		extpb.PeerReport(report).AddOldCopy(true)
	case v.Silent:
		extpb.PeerReport(report).AddSilent(true)
	}
	return report
}

func reportedState(v *peer.View) *raft_serverpb.RegionLocalState {
	local := &raft_serverpb.RegionLocalState{Region: v.Region}
	switch {
	case v.Quarantined != "" || v.Installing:
		local.State = raft_serverpb.PeerState_Unavailable
	case v.Closed:
		local.State = raft_serverpb.PeerState_Merging
		local.MergeState = &raft_serverpb.MergeState{Target: &metapb.Region{Id: v.Into}}
	}
	return local
}

// Recover begins this store's steps of the plan.
func (s *Store) Recover(plan *pdpb.RecoveryPlan) {
	for _, id := range plan.GetForceLeader().GetEnterForceLeaders() {
		m, reply := s.router.find(id), s.logStep(id, "lead without a majority")
		if m == nil || !m.send(&peer.ForceLead{Lost: plan.ForceLeader.FailedStores, Reply: reply}) {
			reply.Answer(&region.NotFound{Region: id})
		}
	}
	for _, d := range plan.GetDemotes() {
		s.demote(d)
	}
	for _, r := range plan.GetCreates() {
		s.logStep(r.GetId(), "create an empty region").Answer(s.createEmpty(r))
	}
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
	if m == nil {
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

// createEmpty creates an empty region in place of one that has lost all replicas. Its floor
// is 0: it has no rows, so no read can see a part of a history.
func (s *Store) createEmpty(r *metapb.Region) error {
	if err := region.Validate(r); err != nil {
		return err
	}
	if region.PeerOn(r, s.options.StoreID) == nil {
		return errors.Errorf("region %d: it has no peer on store %d", r.Id, s.options.StoreID)
	}
	s.lifecycle.Lock()
	defer s.lifecycle.Unlock()
	switch _, known := s.options.Log.Region(r.Id); {
	case s.state.Load() != serving:
		return s.stopping()
	case known || s.router.find(r.Id) != nil:
		return nil // the plan was repeated
	}
	if at := slices.IndexFunc(s.index.All(), func(other *metapb.Region) bool { return region.Overlap(r, other) }); at >= 0 {
		return errors.Errorf("region %d: it overlaps a region on store %d", r.Id, s.options.StoreID)
	}
	return s.bootstrap(r, true)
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
