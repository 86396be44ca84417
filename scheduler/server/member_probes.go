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

// membersKnownTo returns this cluster's members according to the member at a client URL. The list
// is empty if that member knows no leader, and nil if it does not respond.
func (s *Server) membersKnownTo(ctx context.Context, url string) *pdpb.GetMembersResponse {
	addr := member.Authority(url)
	if conn, err := s.memberConn(addr); err == nil {
		limited, cancel := context.WithTimeout(ctx, member.ProbeTimeout/5)
		defer cancel()
		if list := s.getMembers(limited, conn); list != nil {
			return list
		}
	}
	return s.getMembersByAnyRoute(ctx, addr)
}

// getMembersByAnyRoute asks a member on a new connection, because the kept one may be pausing after
// a failure. It also asks through the other members, so that one broken link does not make the
// member count as down.
func (s *Server) getMembersByAnyRoute(ctx context.Context, addr string) (first *pdpb.GetMembersResponse) {
	ctx, cancel := context.WithTimeout(ctx, member.ProbeTimeout)
	defer cancel()

	var once sync.Once
	var calls sync.WaitGroup
	ask := func(ctx context.Context, conn *grpc.ClientConn) {
		if list := s.getMembers(ctx, conn); list != nil {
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

// getMembers is like membersKnownTo, with one call on one connection.
func (s *Server) getMembers(ctx context.Context, conn *grpc.ClientConn) *pdpb.GetMembersResponse {
	list, err := pdpb.NewPDClient(conn).GetMembers(ctx, &pdpb.GetMembersRequest{})
	switch {
	case errors.Is(err, errNoLeader):
		return new(pdpb.GetMembersResponse)
	case err != nil || list.GetHeader().GetClusterId() != s.ClusterID():
		return nil
	}
	return list
}
