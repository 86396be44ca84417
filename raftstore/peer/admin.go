package peer

import (
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// onProposeAdmin begins an administrative command. The request is answered when it has
// been applied, or at once when it cannot begin.
func (p *Peer) onProposeAdmin(m *ProposeAdmin, out *Output) {
	if err := p.beginAdmin(m, out); err != nil {
		out.Counters.Refused++
		m.Reply.Answer(err)
	}
}

// beginAdmin starts the command. If it returns an error, the caller must answer m.
func (p *Peer) beginAdmin(m *ProposeAdmin, out *Output) error {
	if err := p.admitAdmin(m); err != nil {
		return err
	}
	switch m.Command.GetCmdType() {
	case raft_cmdpb.AdminCmdType_TransferLeader:
		return p.beginTransfer(m, out.Stores)
	case raft_cmdpb.AdminCmdType_ChangePeer, raft_cmdpb.AdminCmdType_ChangePeerV2:
		return p.beginChange(m)
	case raft_cmdpb.AdminCmdType_BatchSplit:
		return p.proposeSplit(m)
	case raft_cmdpb.AdminCmdType_PrepareMerge:
		return p.proposePrepareMerge(m)
	}
	return &region.Refused{Region: p.region.Id, Why: m.Command.GetCmdType().String() + " is not known here", Final: true}
}

// admitAdmin returns an error if the command cannot be proposed now. The command's type
// decides which counters of the epoch must match.
func (p *Peer) admitAdmin(m *ProposeAdmin) error {
	now := region.EpochOf(p.region)
	ref := m.Ref
	ref.Epoch = now
	if err := p.current().admit(ref, p.raft.Role() == raft.Leader); err != nil {
		mergingMay := errors.As(err, new(*region.Merging)) && m.Command.GetCmdType() == raft_cmdpb.AdminCmdType_TransferLeader
		forcedMay := errors.As(err, new(*region.Recovering)) && changesMembers(m.Command)
		if !mergingMay && !forcedMay {
			return err
		}
	}
	if !apply.CheckEpoch(m.Command.GetCmdType(), m.Ref.Epoch, now) {
		return p.view.notMatch(m.Ref)
	}
	return nil
}

// proposeAdmin puts an administrative command into the log, made for the region as it is.
// reply, unless nil, is answered when it has been applied. On an error nothing happened,
// and reply is not called.
func (p *Peer) proposeAdmin(command *raft_cmdpb.AdminRequest, reply apply.Reply) (index uint64, err error) {
	if p.current().Forced {
		return 0, &region.Recovering{Region: p.region.Id}
	}
	data, err := apply.EncodeAdmin(region.EpochOf(p.region), command)
	if err != nil {
		return 0, errors.Wrapf(err, "region %d: encode %v", p.region.Id, command.GetCmdType())
	}
	index, term, err := p.raft.Propose(data, nil)
	if err != nil {
		return 0, p.refusal(err)
	}
	p.proposals.placeAdmin(index, term, reply)
	return index, nil
}

// replaceRegion adopts a new descriptor and passes it to the store. A leader also reports
// it to the scheduler at once.
func (p *Peer) replaceRegion(now *metapb.Region, out *Output) {
	out.Lifecycle = append(out.Lifecycle, &Replaced{Was: p.region, Now: now})
	p.takeRegion(now)
}

func (p *Peer) takeRegion(now *metapb.Region) {
	p.region, p.contacts = now, nil
	p.snapshots.version = region.EpochOf(now).Version
	if self := region.PeerByID(now, p.self.Id); self != nil {
		p.self = self
	}
	p.replaceView()
	p.reports.now = true
	p.setMergeBarrier()
}
