package raftstore

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
)

// StoreReport returns this store's report for a step of a recovery.
func (s *Store) StoreReport(step uint64) *pdpb.StoreReport {
	report := &pdpb.StoreReport{PeerReports: s.PeerReports(), Step: step}
	extpb.StoreReport(report).AddComplete(true)
	if s.options.Restored {
		extpb.StoreReport(report).AddRestored(true)
	}
	extpb.StoreReport(report).AddFollowsExtendedPlan(true)
	return report
}

// PeerReports describes the replicas of this store that have a log. The term in a report's hard
// state is that of the last log entry, so that the scheduler can find the most complete
// log. A recovery goes on without a replica that is not reported, so none may be skipped.
func (s *Store) PeerReports() []*pdpb.PeerReport {
	var reports []*pdpb.PeerReport
	reported := make(map[uint64]bool)
	for _, m := range s.sortedMembers() {
		if report := s.peerReport(m); report != nil {
			reports = append(reports, report)
			reported[m.region] = true
		}
	}

	// The index is read last. It has a new region before the peer that had its keys is gone, so no
	// range is missing from both lists.
	for _, r := range s.index.All() {
		if !reported[r.Id] {
			reports = append(reports, reportWithoutPeer(r))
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
	if v.Dissolving() {
		extpb.PeerReport(report).AddDissolving(true)
	}
	if floor := m.floor.Load(); floor != 0 {
		extpb.PeerReport(report).AddAppliedFloor(floor)
	}
	if source := s.pendingMergeSource(log, report.AppliedIndex, last); source != 0 {
		extpb.PeerReport(report).AddMergeSource(source)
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
		local.MergeState = &raft_serverpb.MergeState{Target: &metapb.Region{
			Id: v.Into, RegionEpoch: &metapb.RegionEpoch{ConfVer: v.IntoEpoch.ConfVer, Version: v.IntoEpoch.Version},
		}}
	}
	return local
}

// reportWithoutPeer describes a region that was just created, and whose peer waits for its log.
func reportWithoutPeer(r *metapb.Region) *pdpb.PeerReport {
	return &pdpb.PeerReport{
		RaftState: &raft_serverpb.RaftLocalState{
			HardState: &eraftpb.HardState{Term: keys.InitialTerm, Commit: keys.InitialIndex}, LastIndex: keys.InitialIndex,
		},
		RegionState:  &raft_serverpb.RegionLocalState{Region: r},
		AppliedIndex: keys.InitialIndex,
	}
}

// pendingMergeSource returns the region that an entry in (applied, last] takes over, or 0.
func (s *Store) pendingMergeSource(log *logstore.Region, applied, last uint64) uint64 {
	for applied < last {
		page, err := log.Entries(applied+1, last+1, s.peerConfig.MaxMessageBytes)
		if err != nil || len(page) == 0 { // the log has just changed, and the next report shows that
			return 0
		}
		for _, e := range page {
			if source := apply.MergeSource(e); source != 0 {
				return source
			}
		}
		applied += uint64(len(page))
	}
	return 0
}
