package server

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
)

// ReportLinks records the broken links of a process.
func (s schedulerService) ReportLinks(_ context.Context, req *schedulerpb.ReportLinksRequest) (*schedulerpb.ReportLinksResponse, error) {
	t, err := s.leading(&pdpb.RequestHeader{ClusterId: req.ClusterId})
	if err != nil {
		return nil, err
	}
	if err := t.inspector.ReportLinks(req); err != nil {
		return nil, status.Error(codes.InvalidArgument, err.Error())
	}
	return new(schedulerpb.ReportLinksResponse), nil
}

// reportOwnLinks checks this member's links to both ports of the others, until it closes.
func (s *Server) reportOwnLinks() {
	conns := storeconn.New(storeconn.Options{Dial: s.peers.options})
	defer conns.Close()

	check := func(ctx context.Context) (clientPorts, peerPorts []uint64) {
		addrs, peerURLs := s.otherVoters()
		var probes sync.WaitGroup
		probes.Go(func() { clientPorts = linkcheck.ClientPorts(ctx, conns, addrs) })
		peerPorts = linkcheck.Unreachable(peerURLs, func(_ uint64, url string) bool { return s.member.Reaches(ctx, url) })
		probes.Wait()
		return clientPorts, peerPorts
	}
	linkcheck.Reporter{Schedulers: check, Send: s.sendOwnLinks, Env: s.env}.Run(s.ctx)
}

// otherVoters returns the client addresses and the peer URLs of the other voters, by id.
func (s *Server) otherVoters() (addrs, peerURLs map[uint64]string) {
	addrs, peerURLs = make(map[uint64]string), make(map[uint64]string)
	for _, x := range s.member.List() {
		if x.ID != s.member.ID() && !x.Learner && len(x.ClientURLs) > 0 {
			addrs[x.ID], peerURLs[x.ID] = member.Authority(x.ClientURLs[0]), x.PeerURLs[0]
		}
	}
	return addrs, peerURLs
}

// sendOwnLinks sends a report to every member that this one reaches, because it may not know or not
// reach the leader. A follower passes the report on.
func (s *Server) sendOwnLinks(ctx context.Context, r *schedulerpb.ReportLinksRequest) {
	r.ClusterId, r.FromScheduler = s.ClusterID(), s.member.ID()
	if in := s.inspector(); in != nil {
		_ = in.ReportLinks(r) // fails only if this member has just been removed
		return
	}

	addrs, _ := s.otherVoters()
	maps.DeleteFunc(addrs, func(id uint64, _ string) bool { return slices.Contains(r.ClientPorts, id) })
	var calls sync.WaitGroup
	for _, addr := range addrs {
		calls.Go(func() { _ = s.invoke(ctx, addr, schedulerpb.Scheduler_ReportLinks_FullMethodName, r, new(frame)) })
	}
	calls.Wait()
}
