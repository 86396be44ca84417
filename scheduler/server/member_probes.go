package server

import (
	"context"
	"errors"
	"sync"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
)

// membersKnownTo returns this cluster's members according to the member at a client URL, or nil.
func (s *Server) membersKnownTo(ctx context.Context, url string) *pdpb.GetMembersResponse {
	addr := member.Authority(url)
	if conn, err := s.memberConn(addr); err == nil {
		limited, cancel := context.WithTimeout(ctx, member.ProbeTimeout/5)
		defer cancel()
		if list, responded := s.getMembers(limited, conn); responded {
			return list
		}
	}
	return s.getMembersByAnyRoute(ctx, addr)
}

// getMembersByAnyRoute asks a member on a new connection, because the kept one may be pausing after
// a failure. It also asks through the other members, so that one broken link does not make the
// member count as down.
func (s *Server) getMembersByAnyRoute(ctx context.Context, addr string) (first *pdpb.GetMembersResponse) {
	ctx, cancel := context.WithTimeout(ctx, member.ProbeTimeout*4/5)
	defer cancel()

	var once sync.Once
	var calls sync.WaitGroup
	ask := func(ctx context.Context, conn *grpc.ClientConn) {
		if list, responded := s.getMembers(ctx, conn); responded {
			once.Do(func() { first = list })
			cancel()
		}
	}

	if conn, err := network.Dial(addr, s.peers.options...); err == nil {
		defer func() { _ = conn.Close() }() // the call has ended
		calls.Go(func() { ask(ctx, conn) })
	}
	others, _ := s.otherVoters()
	for _, other := range others {
		if conn, err := s.memberConn(other); err == nil && other != addr {
			calls.Go(func() { ask(metadata.AppendToOutgoingContext(ctx, forwardedHost, addr), conn) })
		}
	}
	calls.Wait()
	return first
}

// getMembers returns no list if the member knows no leader, or belongs to another cluster.
func (s *Server) getMembers(ctx context.Context, conn *grpc.ClientConn) (_ *pdpb.GetMembersResponse, responded bool) {
	list, err := pdpb.NewPDClient(conn).GetMembers(ctx, &pdpb.GetMembersRequest{})
	if err != nil || list.GetHeader().GetClusterId() != s.ClusterID() {
		return nil, errors.Is(err, errNoLeader)
	}
	return list, true
}
