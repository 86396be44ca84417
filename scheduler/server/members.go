package server

import (
	"context"
	"slices"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
)

// members lists the members; followers answer too. The leader is the holder of the leader key,
// and appears in the list with the addresses from that key.
func (s *Server) members() (*pdpb.GetMembersResponse, error) {
	elector := s.elector.Load()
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
	etcdLeader := s.member.Leader()
	switch {
	case s.Leading():
	case leader.MemberId == s.member.ID():
		return nil, errNoLeader // not ready to serve yet, or its lease may have ended
	case etcdLeader == 0:
		return nil, errNoLeader // without a majority the key of a lost leader may stay
	}
	resp := &pdpb.GetMembersResponse{Header: s.header(), Leader: leader}
	for _, x := range s.member.List() {
		listed := &pdpb.Member{
			Name: x.Name, MemberId: x.ID, PeerUrls: x.PeerURLs, ClientUrls: x.ClientURLs, BinaryVersion: Version,
		}
		if listed.MemberId == leader.MemberId {
			listed.ClientUrls = leader.ClientUrls // newer than what etcd has published
			resp.Leader = listed
		}
		if listed.MemberId == etcdLeader {
			resp.EtcdLeader = listed
		}
		resp.Members = append(resp.Members, listed)
	}
	if !slices.Contains(resp.Members, resp.Leader) {
		return nil, errNoLeader // it has just left the cluster
	}
	extpb.GetMembersResponse(resp).AddRelease(s.release)
	extpb.GetMembersResponse(resp).AddLevel(kind.Level)
	if s.config.Zone != "" {
		extpb.GetMembersResponse(resp).AddZone(s.config.Zone)
	}
	return resp, nil
}

// membersForHTTP is like members, with an error for people. gRPC keeps the texts that clients match.
func (s *Server) membersForHTTP() (*pdpb.GetMembersResponse, error) {
	list, err := s.members()
	if !s.config.single() && (errors.Is(err, errNoLeader) || errors.Is(err, errNotStarted)) {
		err = s.member.NoMajority()
	}
	return list, err
}

func decodeMember(value []byte) (*pdpb.Member, error) {
	m := new(pdpb.Member)
	return m, errors.Wrap(m.Unmarshal(value), "decode leader key")
}

// ownReport returns the leader that this member knows, its release and its zone.
func (s *Server) ownReport() member.Report {
	list, _ := s.members() // nil without a leader
	return member.Report{Leader: list.GetLeader().GetMemberId(), Release: s.release, Zone: s.config.Zone}
}

// reportOf is like ownReport for the member at a client URL.
func (s *Server) reportOf(ctx context.Context, url string) member.Report {
	list := s.membersKnownTo(ctx, url)
	own := extpb.GetMembersResponse(list)
	return member.Report{Leader: list.GetLeader().GetMemberId(), Release: own.Release(), Zone: own.Zone()}
}
