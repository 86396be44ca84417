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

// A store that stops in order hands its leaders on first, while it still serves, and
// refuses requests only then: whoever asks meanwhile waits for the few milliseconds
// that a transfer takes, and is sent to the new leader. Without that every region
// would stand still for an election time-out.

const (
	drainPoll     = 5 * time.Millisecond
	transferRetry = 100 * time.Millisecond // between two wishes for the same region
)

// HandOver hands on what this store leads and others can; those on stores that are
// leaving cannot. It returns when that is done, when for the longest election time-out
// no leader has gone, or when ctx ends. left is how many regions this store leads even
// so, those that nobody else can lead not counted. A manual store only begins.
func (s *Store) HandOver(ctx context.Context, leaving ...uint64) (left int) {
	left = s.beginTransfers(leaving)
	if s.options.Manual {
		return left
	}
	patience := time.Duration(s.config.ElectionTicksMax) * s.config.TickInterval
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

// transferable are the regions that this store leads and another could.
func (s *Store) transferable(leaving []uint64) (led []*peer.View) {
	for _, m := range s.sortedMembers() {
		if v := m.published.View(); v.Role == raft.Leader && len(eligibleLeaders(v, leaving)) > 0 {
			led = append(led, v)
		}
	}
	return led
}

// beginTransfers asks, for every region that this store leads, the best of the others to.
func (s *Store) beginTransfers(leaving []uint64) (led int) {
	for _, v := range s.transferable(leaving) {
		led++
		ref := region.Ref{Region: v.Region.Id, Epoch: region.EpochOf(v.Region)}
		transfer := &raft_cmdpb.AdminRequest{
			CmdType:        raft_cmdpb.AdminCmdType_TransferLeader,
			TransferLeader: &raft_cmdpb.TransferLeaderRequest{Peers: eligibleLeaders(v, leaving)},
		}
		s.SubmitAdmin(ref, transfer, func(*raft_cmdpb.AdminResponse, error) {}) // the change of leadership will show
	}
	return led
}

// eligibleLeaders are the others who may lead a region.
func eligibleLeaders(v *peer.View, leaving []uint64) (others []*metapb.Peer) {
	for _, p := range v.Region.GetPeers() {
		votes := p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_IncomingVoter
		if votes && p.Id != v.Self.Id && !slices.Contains(leaving, p.StoreId) {
			others = append(others, p)
		}
	}
	return others
}

// Drain refuses new requests and waits until those under way are answered, or
// until ctx ends. The store keeps its regions: it goes on voting and replicating
// until Close.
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

// A disk that hangs gives no error. Its store goes on sending heartbeats, which need no
// disk, so nobody else is elected, and nothing that its leaders are asked to write is
// ever applied. So leaders are handed on when a write of the log takes too long; that
// needs no disk either. Without it this store cannot lead again, because its own vote
// must be durable to count.

// stallTimeouts is how many of the longest election time-outs a write may take. A disk
// that is only slow now and then should not move leaders around.
const stallTimeouts = 2

// yieldWhenStalled is called every tick.
func (s *Store) yieldWhenStalled() {
	patience := stallTimeouts * time.Duration(s.config.ElectionTicksMax) * s.config.TickInterval
	took := s.logWriter.InProgress()
	if took < patience || s.ticks%uint64(s.config.ElectionTicks) != 0 {
		return
	}
	if led := s.beginTransfers(nil); led > 0 {
		s.logger.Error("the disk of the raft log hangs: leaders are handed on", "took", took, "count", led)
	}
}
