package raftstore

import (
	"context"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A store that shuts down transfers its leaders while it still serves, and only then
// rejects requests. A request waits the few milliseconds of a transfer and is redirected to
// the new leader. Otherwise every region would stall for an election time-out.

const (
	drainPoll     = 5 * time.Millisecond
	transferRetry = 100 * time.Millisecond // between two transfer commands for a region
)

// TransferLeaders transfers this store's leaders to other voters, except voters on the leaving
// stores. It returns when all have moved, when none has moved for the longest election
// time-out, or when ctx ends. left counts the regions that this store still leads although
// another voter could. A manual store only begins the transfers.
func (s *Store) TransferLeaders(ctx context.Context, leaving ...uint64) (left int) {
	left = s.beginTransfers(leaving)
	if s.options.Manual {
		return left
	}
	patience := time.Duration(s.config.ElectionTicksMax) * s.config.TickInterval.Std()
	poll := time.NewTicker(drainPoll)
	defer poll.Stop()
	asked, moved := s.now(), s.now()
	for left > 0 && s.state.Load() != stopped && s.now()-moved < patience {
		select {
		case <-poll.C:
		case <-ctx.Done():
			return left
		}
		now := len(s.transferable(leaving))
		if now < left {
			moved = s.now()
		}
		if left = now; s.now()-asked >= transferRetry {
			asked, left = s.now(), s.beginTransfers(leaving)
		}
	}
	return left
}

// transferable returns the regions that this store leads and another voter could lead.
func (s *Store) transferable(leaving []uint64) (led []*peer.View) {
	for _, m := range s.sortedMembers() {
		if v := m.published.View(); v.Role == raft.Leader && len(eligibleLeaders(v, leaving)) > 0 {
			led = append(led, v)
		}
	}
	return led
}

// beginTransfers begins a transfer in every transferable region and returns their number.
func (s *Store) beginTransfers(leaving []uint64) (led int) {
	for _, v := range s.transferable(leaving) {
		led++
		ref := region.Ref{Region: v.Region.Id, Epoch: region.EpochOf(v.Region)}
		transfer := &raft_cmdpb.AdminRequest{
			CmdType:        raft_cmdpb.AdminCmdType_TransferLeader,
			TransferLeader: &raft_cmdpb.TransferLeaderRequest{Peers: eligibleLeaders(v, leaving)},
		}
		s.SubmitAdmin(ref, transfer, func(*raft_cmdpb.AdminResponse, error) {}) // the peer's view will show the result
	}
	return led
}

// eligibleLeaders returns a region's other voters on stores that are not leaving.
func eligibleLeaders(v *peer.View, leaving []uint64) (others []*metapb.Peer) {
	for _, p := range v.Region.GetPeers() {
		votes := p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_IncomingVoter
		if votes && p.Id != v.Self.Id && !slices.Contains(leaving, p.StoreId) {
			others = append(others, p)
		}
	}
	return others
}

// StopWhenStranded stops the store's loops once all pending proposals have been in regions without
// a leader for the longest election time-out. Their callers get region.Undetermined. It returns
// then, or when ctx ends. A process runs it while it drains: the last store of a cluster to stop
// would otherwise wait for a majority that does not return.
func (s *Store) StopWhenStranded(ctx context.Context) {
	poll := time.NewTicker(s.config.TickInterval.Std())
	defer poll.Stop()
	for ticks := 0; ticks < s.config.ElectionTicksMax; {
		select {
		case <-poll.C:
		case <-ctx.Done():
			return
		}
		if ticks++; !s.stranded() {
			ticks = 0
		}
	}
	s.logger.Warn("store stops with proposals of unknown outcome: their regions have no leader", "count", s.pending.writes.Load())
	s.state.Store(stopped)
	s.cancel()
}

// stranded reports whether proposals are pending, and only in regions without a leader.
func (s *Store) stranded() bool {
	for m := range s.router.all() {
		if m.pending.writes.Load() > 0 && m.published.View().Leader != nil {
			return false
		}
	}
	return s.pending.writes.Load() > 0
}

// Drain rejects new requests and waits until all pending proposals are answered or ctx
// ends. The store continues to vote and replicate until Close.
func (s *Store) Drain(ctx context.Context) error {
	s.state.CompareAndSwap(serving, draining)
	if s.options.Manual {
		return nil
	}
	poll := time.NewTicker(drainPoll)
	defer poll.Stop()
	for s.pending.writes.Load() > 0 && s.state.Load() == draining {
		select {
		case <-poll.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
