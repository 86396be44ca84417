package raftstore

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/proto/refusal"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Admin proposes an admin command and returns once this store has applied it. This store
// must lead ref's region; the command determines which counters of the epoch must match.
// TransferLeader returns once the transfer has begun. The response may be empty. Errors are
// as for Submit, and *region.Refused if the region's state does not allow the command.
func (s *Store) Admin(ctx context.Context, ref region.Ref, r *raft_cmdpb.AdminRequest) (*raft_cmdpb.AdminResponse, error) {
	return await(ctx, func(done func(*raft_cmdpb.AdminResponse, error)) { s.SubmitAdmin(ref, r, done) })
}

// SubmitAdmin is Admin without waiting. It calls done once, now or later, on any goroutine;
// done must not block.
func (s *Store) SubmitAdmin(ref region.Ref, r *raft_cmdpb.AdminRequest, done func(*raft_cmdpb.AdminResponse, error)) {
	call := &adminCall{}
	call.done = func(err error) {
		if err == nil && call.response == nil {
			call.response = &raft_cmdpb.AdminResponse{}
		}
		done(call.response, err)
	}
	if err := s.proposeAdmin(ref, r, call); err != nil {
		done(nil, err)
	}
}

// proposeAdmin sends a command to its peer, which answers call. After an error call gets no answer.
func (s *Store) proposeAdmin(ref region.Ref, r *raft_cmdpb.AdminRequest, call *adminCall) error {
	if s.state.Load() == stopped {
		return s.stopping()
	}
	m := s.router.find(ref.Region)
	if m == nil {
		return &region.NotFound{Region: ref.Region}
	}
	size := r.Size()
	if size > int(s.config.EntryMaxBytes) {
		return &region.EntryTooLarge{Region: ref.Region, Size: uint64(size), Max: uint64(s.config.EntryMaxBytes)}
	}
	if err := s.takeRoom(m, int64(size), true); err != nil {
		return err
	}
	call.member, call.bytes = m, int64(size)
	if !m.send(&peer.ProposeAdmin{Ref: ref, Command: r, Reply: call}) {
		call.Answer(s.stopping())
	}
	return nil
}

// adminCall is a reply that also carries the result of an admin command.
type adminCall struct {
	reply
	response *raft_cmdpb.AdminResponse
}

// AnswerAdmin implements apply.AdminReply.
func (c *adminCall) AnswerAdmin(r *raft_cmdpb.AdminResponse) {
	c.response = r
	c.Answer(nil)
}

// Split splits a region at keys and returns the parts in key order, once this store has
// applied the split. The keys may be unsorted and may repeat; the region's start key is
// ignored. Errors are as for Admin, and *region.KeyNotInRegion.
func (s *Store) Split(ctx context.Context, ref region.Ref, keys [][]byte) (parts []*metapb.Region, err error) {
	return s.splitter.Split(ctx, ref, keys)
}

// Instruct carries out the command with which the scheduler answered a region heartbeat. A
// command for a stale epoch is dropped; later heartbeats show the scheduler the region's
// state. If the region rejects a current command, its next heartbeat reports why.
func (s *Store) Instruct(r *pdpb.RegionHeartbeatResponse) {
	ref := region.Ref{Region: r.GetRegionId(), Epoch: epochOf(r.GetRegionEpoch()), Peer: r.GetTargetPeer().GetId()}
	mark := refusal.MarkOf(r)
	if command := r.GetSplitRegion(); command != nil {
		s.splitter.OnCommand(ref, command, mark)
		return
	}
	command := instruction(r)
	if command == nil {
		return
	}

	done := func(_ *raft_cmdpb.AdminResponse, err error) {
		if err != nil {
			s.logger.Info("scheduler command rejected", "region", ref.Region, "command", command.CmdType.String(), "err", err)
			s.reportRejection(ref.Region, mark, err)
			return
		}
		s.logger.Info("scheduler command executed", "region", ref.Region, "command", command.CmdType.String())
	}
	if err := s.checkTransfer(ref.Region, r.GetTransferLeader()); err != nil {
		done(nil, err)
		return
	}
	s.SubmitAdmin(ref, command, done)
}

// reportRejection makes a region's leader report why the scheduler's command with that mark
// failed. Without a mark the scheduler expects no report.
func (s *Store) reportRejection(id, mark uint64, err error) {
	why, final := reason(err)
	m := s.router.find(id)
	if mark == 0 || why == "" || m == nil {
		return
	}
	m.send(&peer.CommandRejected{Refusal: refusal.Refusal{Mark: mark, Why: why, Final: final}})
}

// reason returns the text of a rejection, and whether it is final. The text is empty for
// errors such as a wrong leader or a stale epoch, which the region's heartbeats show
// anyway.
func reason(err error) (why string, final bool) {
	var (
		refused  *region.Refused
		outside  *region.KeyNotInRegion
		tooLarge *region.EntryTooLarge
		busy     *region.Busy
		full     *region.DiskFull
	)
	switch {
	case errors.As(err, &refused):
		return refused.Why, refused.Final
	case errors.As(err, &outside):
		return "a key is not in the region", true
	case errors.As(err, &tooLarge):
		return err.Error(), true
	case errors.As(err, &busy):
		return "busy: " + busy.Reason, false
	case errors.As(err, &full):
		return err.Error(), false
	}
	return "", false
}

// instruction returns the command in a heartbeat response, or nil.
func instruction(r *pdpb.RegionHeartbeatResponse) *raft_cmdpb.AdminRequest {
	switch {
	case r.GetChangePeer() != nil:
		return &raft_cmdpb.AdminRequest{CmdType: raft_cmdpb.AdminCmdType_ChangePeer, ChangePeer: memberChange(r.ChangePeer)}
	case r.GetChangePeerV2() != nil:
		v2 := &raft_cmdpb.ChangePeerV2Request{}
		for _, c := range r.ChangePeerV2.Changes {
			v2.Changes = append(v2.Changes, memberChange(c))
		}
		return &raft_cmdpb.AdminRequest{CmdType: raft_cmdpb.AdminCmdType_ChangePeerV2, ChangePeerV2: v2}
	case r.GetMerge() != nil:
		return &raft_cmdpb.AdminRequest{
			CmdType:      raft_cmdpb.AdminCmdType_PrepareMerge,
			PrepareMerge: &raft_cmdpb.PrepareMergeRequest{Target: r.Merge.Target},
		}
	case r.GetTransferLeader() != nil:
		return &raft_cmdpb.AdminRequest{
			CmdType: raft_cmdpb.AdminCmdType_TransferLeader,
			TransferLeader: &raft_cmdpb.TransferLeaderRequest{
				Peer: r.TransferLeader.GetPeer(), Peers: r.TransferLeader.GetPeers(),
			},
		}
	}
	return nil
}

func memberChange(c *pdpb.ChangePeer) *raft_cmdpb.ChangePeerRequest {
	return &raft_cmdpb.ChangePeerRequest{ChangeType: c.GetChangeType(), Peer: c.GetPeer()}
}

func epochOf(e *metapb.RegionEpoch) region.Epoch {
	return region.Epoch{ConfVer: e.GetConfVer(), Version: e.GetVersion()}
}
