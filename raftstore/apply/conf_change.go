package apply

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"

	"github.com/flotillakv/flotilla/raftstore/region"
)

// A membership change has its own entry type, because Raft reads it too. The entry is
// Raft's change with an administrative command as its context; the command names the
// stores, which Raft does not know. An empty entry leaves a joint configuration; the
// leader proposes it automatically.
//
// The descriptor holds the whole configuration, so a replica that restarts or installs
// a snapshot has the configuration that matches its data. In a joint configuration a
// new voter is an IncomingVoter, and a future learner a DemotingVoter. No role exists
// for a leaving voter: it is demoted first, and removed as a learner.

// MemberChanges returns the changes of a ChangePeer or ChangePeerV2 command.
func MemberChanges(r *raft_cmdpb.AdminRequest) []*raft_cmdpb.ChangePeerRequest {
	if r.GetCmdType() == raft_cmdpb.AdminCmdType_ChangePeer {
		return []*raft_cmdpb.ChangePeerRequest{r.GetChangePeer()}
	}
	return r.GetChangePeerV2().GetChanges()
}

// EncodeConfChange returns the entry for a membership change, made for the given epoch:
// one change in a single step, several jointly, none to leave a joint configuration.
func EncodeConfChange(epoch region.Epoch, r *raft_cmdpb.AdminRequest) (*eraftpb.ConfChangeV2, error) {
	changes := MemberChanges(r)
	if len(changes) == 0 {
		return &eraftpb.ConfChangeV2{}, nil
	}
	context, err := EncodeAdmin(epoch, r)
	if err != nil {
		return nil, err
	}
	cc := &eraftpb.ConfChangeV2{Context: context}
	for _, c := range changes {
		cc.Changes = append(cc.Changes, &eraftpb.ConfChangeSingle{ChangeType: c.GetChangeType(), NodeId: c.GetPeer().GetId()})
	}
	return cc, nil
}

// confChange applies a membership change to the descriptor.
func (r *Round) confChange(a *Applier, e *eraftpb.Entry) (outcome, error) {
	cc, cmd, err := decodeConfChange(e)
	if err != nil {
		return outcome{}, err
	}
	if !CheckEpoch(cmd.request.CmdType, cmd.epoch, region.EpochOf(a.region)) && len(cc.Changes) > 0 {
		r.Counters.Refused++
		return outcome{refused: a.notMatch(cmd.epoch)}, nil
	}
	next, err := ChangeMembers(a.region, MemberChanges(cmd.request))
	if err == nil {
		err = a.closed(cmd.request.CmdType)
	}
	if err != nil {
		r.Counters.Refused++
		return outcome{refused: err}, nil
	}
	if err := r.makeRoom(1, next.Size()); err != nil {
		return outcome{}, err
	}
	a.noteRemoval(next, r.Store)
	if err := a.replaceRegion(&r.batch, next); err != nil {
		return outcome{}, err
	}
	a.changes = append(a.changes, &ConfChanged{Region: next, Change: cc})
	return outcome{response: changeResponse(cmd.request.CmdType, next)}, nil
}

func changeResponse(t raft_cmdpb.AdminCmdType, r *metapb.Region) *raft_cmdpb.AdminResponse {
	if t == raft_cmdpb.AdminCmdType_ChangePeer {
		return &raft_cmdpb.AdminResponse{CmdType: t, ChangePeer: &raft_cmdpb.ChangePeerResponse{Region: r}}
	}
	return &raft_cmdpb.AdminResponse{CmdType: t, ChangePeerV2: &raft_cmdpb.ChangePeerV2Response{Region: r}}
}

func decodeConfChange(e *eraftpb.Entry) (*eraftpb.ConfChangeV2, *admin, error) {
	if e.EntryType != eraftpb.EntryType_EntryConfChangeV2 {
		return nil, nil, &BadEntry{"entries of type " + e.EntryType.String() + " are not known to this release"}
	}
	cc := &eraftpb.ConfChangeV2{}
	if err := cc.Unmarshal(e.Data); err != nil {
		return nil, nil, &BadEntry{"configuration change: " + err.Error()}
	}
	if len(cc.Changes) == 0 {
		leave := &raft_cmdpb.AdminRequest{CmdType: raft_cmdpb.AdminCmdType_ChangePeerV2}
		return cc, &admin{request: leave}, nil
	}
	decoded, err := decodeEntry(cc.Context)
	if err != nil {
		return nil, nil, err
	}
	if decoded.admin == nil || len(MemberChanges(decoded.admin.request)) != len(cc.Changes) {
		return nil, nil, &BadEntry{"a configuration change without its command"}
	}
	return cc, decoded.admin, nil
}

// ChangeMembers returns the descriptor after the changes, or a *region.Refused if they
// are invalid. An empty list leaves a joint configuration. It does not modify r.
func ChangeMembers(r *metapb.Region, changes []*raft_cmdpb.ChangePeerRequest) (*metapb.Region, error) {
	next := &metapb.Region{
		Id: r.Id, StartKey: r.StartKey, EndKey: r.EndKey, EncryptionMeta: r.EncryptionMeta,
		RegionEpoch: &metapb.RegionEpoch{ConfVer: r.RegionEpoch.GetConfVer(), Version: r.RegionEpoch.GetVersion()},
		Peers:       slices.Clone(r.Peers),
	}
	m := members{next}
	if len(changes) == 0 {
		return next, m.leaveJoint()
	}
	if region.Joint(r) {
		return nil, &region.Refused{Region: r.Id, Why: "its last change of members is not complete"}
	}
	for i, c := range changes {
		if c.GetPeer().GetId() == 0 || c.GetPeer().GetStoreId() == 0 {
			return nil, m.refuse("a change names no peer or no store")
		}
		for _, earlier := range changes[:i] {
			if earlier.Peer.Id == c.Peer.Id || earlier.Peer.StoreId == c.Peer.StoreId {
				return nil, m.refuse("peer %d on store %d is changed twice", c.Peer.Id, c.Peer.StoreId)
			}
		}
		if err := m.change(c, len(changes) > 1); err != nil {
			return nil, err
		}
	}
	votes := func(p *metapb.Peer) bool {
		return p.Role == metapb.PeerRole_Voter || p.Role == metapb.PeerRole_IncomingVoter
	}
	switch {
	case !slices.ContainsFunc(next.Peers, votes):
		return nil, m.refuse("no voter would be left")
	case len(changes) > 1 && !region.Joint(next):
		return nil, m.refuse("a joint change must involve a voter; change learners one at a time")
	}
	next.RegionEpoch.ConfVer += uint64(len(changes))
	return next, nil
}

// members is a descriptor under construction.
type members struct{ region *metapb.Region }

func (m members) refuse(format string, args ...any) error {
	return &region.Refused{Region: m.region.Id, Why: fmt.Sprintf(format, args...), Final: true}
}

func (m members) change(c *raft_cmdpb.ChangePeerRequest, joint bool) error {
	at := slices.IndexFunc(m.region.Peers, func(p *metapb.Peer) bool { return p.StoreId == c.Peer.StoreId })
	if known := region.PeerByID(m.region, c.Peer.Id); known != nil && known.StoreId != c.Peer.StoreId {
		return m.refuse("peer %d is on store %d, not on %d", c.Peer.Id, known.StoreId, c.Peer.StoreId)
	}
	if at >= 0 && m.region.Peers[at].Id != c.Peer.Id {
		return m.refuse("its peer on store %d is %d, not %d", c.Peer.StoreId, m.region.Peers[at].Id, c.Peer.Id)
	}
	switch c.ChangeType {
	case eraftpb.ConfChangeType_AddNode, eraftpb.ConfChangeType_AddLearnerNode:
		return m.add(at, c, joint)
	case eraftpb.ConfChangeType_RemoveNode:
		return m.remove(at, c.Peer, joint)
	}
	return m.refuse("unknown change type %d", c.ChangeType)
}

// add adds a peer, or changes the role of an existing one.
func (m members) add(at int, c *raft_cmdpb.ChangePeerRequest, joint bool) error {
	learns := c.ChangeType == eraftpb.ConfChangeType_AddLearnerNode
	role := metapb.PeerRole_Voter
	switch {
	case learns && at >= 0 && joint:
		role = metapb.PeerRole_DemotingVoter
	case learns:
		role = metapb.PeerRole_Learner
	case joint:
		role = metapb.PeerRole_IncomingVoter
	}
	if at >= 0 && (m.region.Peers[at].Role == metapb.PeerRole_Learner) == learns {
		return m.refuse("peer %d already has that role", c.Peer.Id)
	}
	p := &metapb.Peer{Id: c.Peer.Id, StoreId: c.Peer.StoreId, Role: role}
	if at < 0 {
		m.region.Peers = append(m.region.Peers, p)
	} else {
		m.region.Peers[at] = p
	}
	return nil
}

func (m members) remove(at int, p *metapb.Peer, joint bool) error {
	switch {
	case at < 0:
		return m.refuse("it has no peer on store %d", p.StoreId)
	case joint && m.region.Peers[at].Role != metapb.PeerRole_Learner:
		return m.refuse("peer %d is a voter: demote it first", p.Id)
	}
	m.region.Peers = slices.Delete(m.region.Peers, at, at+1)
	return nil
}

// leaveJoint turns incoming voters into voters, and demoting voters into learners.
func (m members) leaveJoint() error {
	arrived := 0
	for i, p := range m.region.Peers {
		role := p.Role
		switch role {
		case metapb.PeerRole_IncomingVoter:
			role = metapb.PeerRole_Voter
		case metapb.PeerRole_DemotingVoter:
			role = metapb.PeerRole_Learner
		default:
			continue
		}
		m.region.Peers[i] = &metapb.Peer{Id: p.Id, StoreId: p.StoreId, Role: role}
		arrived++
	}
	if arrived == 0 {
		return m.refuse("no change of members is under way")
	}
	m.region.RegionEpoch.ConfVer += uint64(arrived)
	return nil
}
