package apply

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// outcome is the result of an administrative command.
type outcome struct {
	response *raft_cmdpb.AdminResponse
	refused  error // why it had no effect; nil when it had
}

// EpochChecks returns which counters of a region's epoch must not change between the
// proposal of an administrative command and its application.
func EpochChecks(t raft_cmdpb.AdminCmdType) (confVer, version bool) {
	switch t {
	case raft_cmdpb.AdminCmdType_Split, raft_cmdpb.AdminCmdType_BatchSplit:
		return false, true
	case raft_cmdpb.AdminCmdType_ChangePeer, raft_cmdpb.AdminCmdType_ChangePeerV2:
		return true, false
	case raft_cmdpb.AdminCmdType_PrepareMerge, raft_cmdpb.AdminCmdType_CommitMerge,
		raft_cmdpb.AdminCmdType_RollbackMerge, raft_cmdpb.AdminCmdType_TransferLeader,
		raft_cmdpb.AdminCmdType_ComputeHash, raft_cmdpb.AdminCmdType_VerifyHash:
		return true, true
	}
	return false, false
}

// CheckEpoch reports whether a command of type t, proposed at epoch made, is valid at epoch now.
func CheckEpoch(t raft_cmdpb.AdminCmdType, made, now region.Epoch) bool {
	confVer, version := EpochChecks(t)
	return (!confVer || made.ConfVer == now.ConfVer) && (!version || made.Version == now.Version)
}

// admin applies an administrative command, unless the region has changed since the proposal.
func (r *Round) admin(a *Applier, e *eraftpb.Entry, cmd *admin) (outcome, error) {
	if !CheckEpoch(cmd.request.CmdType, cmd.epoch, region.EpochOf(a.region)) {
		r.Counters.Refused++
		return outcome{refused: a.notMatch(cmd.epoch)}, nil
	}
	if err := a.closed(cmd.request.CmdType); err != nil {
		r.Counters.Refused++
		return outcome{refused: err}, nil
	}
	switch cmd.request.CmdType {
	case raft_cmdpb.AdminCmdType_PrepareMerge:
		return r.prepareMerge(a, e, cmd.request.GetPrepareMerge())
	case raft_cmdpb.AdminCmdType_CommitMerge:
		return r.commitMerge(a, cmd.request.GetCommitMerge())
	case raft_cmdpb.AdminCmdType_RollbackMerge:
		return r.rollbackMerge(a, cmd.request.GetRollbackMerge())
	case raft_cmdpb.AdminCmdType_CompactLog:
		a.compactLog(cmd.request.GetCompactLog())
		return outcome{}, nil
	case raft_cmdpb.AdminCmdType_BatchSplit:
		return r.split(a, cmd.request.GetSplits())
	case raft_cmdpb.AdminCmdType_ComputeHash:
		return outcome{}, r.computeHash(a, e)
	case raft_cmdpb.AdminCmdType_VerifyHash:
		a.verifyHash(cmd.request.GetVerifyHash())
		return outcome{}, nil
	default:
		return outcome{}, &BadEntry{"administrative command " + cmd.request.CmdType.String() + " is not known to this release"}
	}
}
