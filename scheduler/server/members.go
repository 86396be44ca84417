package server

import (
	"context"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/api"
	"github.com/flotillakv/flotilla/scheduler/storage"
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
	etcdLeader := uint64(m.Server.Leader())
	switch {
	case s.Leading():
	case leader.MemberId == m.id():
		return nil, errNoLeader // not ready to serve yet, or its lease may have ended
	case etcdLeader == 0:
		return nil, errNoLeader // without a majority the key of a lost leader may stay
	}
	resp := &pdpb.GetMembersResponse{Header: s.header(), Leader: leader}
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
	resp.XXX_unrecognized = releaseFields(s.release)
	return resp, nil
}

// noMajority is errNoLeader and errNotStarted for people. gRPC keeps the texts that clients match.
func (s *Server) noMajority() error {
	return errors.Errorf("member %s knows no leader: a majority of the members must run", s.config.Name)
}

// membersForHTTP is like members, with noMajority as its error.
func (s *Server) membersForHTTP() (*pdpb.GetMembersResponse, error) {
	list, err := s.members()
	if !s.config.single() && (errors.Is(err, errNoLeader) || errors.Is(err, errNotStarted)) {
		err = s.noMajority()
	}
	return list, err
}

func decodeMember(value []byte) (*pdpb.Member, error) {
	m := new(pdpb.Member)
	return m, errors.Wrap(m.Unmarshal(value), "decode leader key")
}

// probeTimeout is how long a member may take to show that it is healthy.
const probeTimeout = time.Second

// Seats lists the members from this one's copy of the database. With probe it asks each for the
// leader: a member that knows one is healthy.
func (s roster) Seats(ctx context.Context, probe bool) []api.Seat {
	m := s.etcd.Load()
	members := m.Server.Cluster().Members()
	seats := make([]api.Seat, len(members))
	var probes sync.WaitGroup
	for i, x := range members {
		seat := &seats[i]
		*seat = api.Seat{ID: uint64(x.ID), Name: x.Name, Learner: x.IsLearner}
		if stored, err := m.client.Get(ctx, storage.PriorityPath(seat.ID), clientv3.WithSerializable()); err == nil && len(stored.Kvs) > 0 {
			priority, _ := strconv.ParseInt(string(stored.Kvs[0].Value), 10, 32) // 0 if it is damaged
			seat.Priority = int32(priority)
		}
		if len(x.ClientURLs) > 0 {
			seat.URL = x.ClientURLs[0]
		}
		switch {
		case !probe:
		case seat.ID == m.id():
			_, err := s.members()
			seat.Healthy, seat.Release = err == nil, s.release
		case seat.URL != "":
			probes.Go(func() {
				list := s.membersKnownTo(ctx, seat.URL)
				seat.Healthy, seat.Release = list.GetLeader().GetMemberId() != 0, releaseOf(list)
			})
		}
	}
	probes.Wait()
	return seats
}

// leaderKnownTo returns the id of this cluster's leader according to the member at a client URL,
// or 0.
func (s *Server) leaderKnownTo(ctx context.Context, url string) uint64 {
	return s.membersKnownTo(ctx, url).GetLeader().GetMemberId()
}

// membersKnownTo returns this cluster's members according to the member at a client URL, or nil. It
// makes a new connection, because a kept one may be pausing after a failure.
func (s *Server) membersKnownTo(ctx context.Context, url string) *pdpb.GetMembersResponse {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := network.Dial(authority(url), s.peers.options...)
	if err != nil {
		return nil
	}
	defer func() { _ = conn.Close() }() // the call has ended
	resp, err := pdpb.NewPDClient(conn).GetMembers(ctx, &pdpb.GetMembersRequest{})
	if err != nil || resp.GetHeader().GetClusterId() != s.ClusterID() {
		return nil
	}
	return resp
}
