package server

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
)

// members lists the members; followers answer too. The leader is the holder of the leader key,
// and appears in the list with the addresses from that key.
func (s *Server) members() (*pdpb.GetMembersResponse, error) {
	elector, m := s.elector.Load(), s.etcd.Load()
	if elector == nil || s.ClusterID() == 0 {
		return nil, errNotStarted
	}
	value := elector.Leader()
	if value == nil {
		return nil, errNoLeader
	}
	leader, err := decodeMember(value)
	if err != nil {
		return nil, callError(err)
	}
	if leader.MemberId == uint64(m.Server.MemberID()) && s.term.Load() == nil {
		return nil, errNoLeader // elected, and not ready to serve yet
	}
	resp := &pdpb.GetMembersResponse{Header: s.header(), Leader: leader}
	etcdLeader := uint64(m.Server.Leader())
	for _, x := range m.Server.Cluster().Members() {
		member := &pdpb.Member{
			Name: x.Name, MemberId: uint64(x.ID), PeerUrls: x.PeerURLs, ClientUrls: x.ClientURLs, BinaryVersion: Version,
		}
		if member.MemberId == leader.MemberId {
			member.ClientUrls = leader.ClientUrls // newer than what etcd has published
			resp.Leader = member
		}
		if member.MemberId == etcdLeader {
			resp.EtcdLeader = member
		}
		resp.Members = append(resp.Members, member)
	}
	if !slices.Contains(resp.Members, resp.Leader) {
		return nil, errNoLeader // it has just left the cluster
	}
	return resp, nil
}

func decodeMember(value []byte) (*pdpb.Member, error) {
	m := new(pdpb.Member)
	return m, errors.Wrap(m.Unmarshal(value), "decode leader key")
}
