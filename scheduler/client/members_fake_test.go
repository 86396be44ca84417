package client_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/flotillakv/flotilla/internal/pb/schedulerpb"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/scheduler/client"
)

// group is fake members on a network in memory, for tests on the virtual clock of synctest.
type group struct {
	t *testing.T

	mu      sync.Mutex
	members map[string]*fakeMember
	listed  []string // the members that GetMembers lists
	leader  string   // the member that GetMembers names; it serves unless it is deposed
	counter int64    // of timestamps

	delay time.Duration // of the responses with timestamps

	links     *schedulerpb.ReportLinksRequest // the last report
	responses []*pdpb.RegionHeartbeatResponse // sent on each new heartbeat stream
}

type fakeMember struct {
	pdpb.UnimplementedPDServer
	schedulerpb.UnimplementedSchedulerServer
	*group
	addr     string
	listener *bufconn.Listener
	server   *grpc.Server

	// Guarded by group.mu.
	frozen      bool // no byte passes
	refusing    bool
	down        bool // the other members cannot reach it either
	dialed      []net.Conn
	deposed     bool
	cluster     uint64
	connections int
	reports     int
	before      func() // runs before each GetMembers; may be nil
}

// newGroup starts members, of which the first one leads.
func newGroup(t *testing.T, addrs ...string) *group {
	g := &group{t: t, members: map[string]*fakeMember{}, leader: addrs[0]}
	for _, addr := range addrs {
		g.join(addr)
	}
	return g
}

func (g *group) with(f func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	f()
}

func (g *group) join(addr string) {
	m := &fakeMember{group: g, addr: addr, cluster: 7, listener: bufconn.Listen(1 << 16)}
	m.server = grpc.NewServer(codec.ServerOption(), grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 1, PermitWithoutStream: true}))
	pdpb.RegisterPDServer(m.server, m)
	schedulerpb.RegisterSchedulerServer(m.server, m)
	go m.server.Serve(m.listener)
	g.t.Cleanup(m.server.Stop)
	g.with(func() {
		g.members[addr] = m
		if !slices.Contains(g.listed, addr) {
			g.listed = append(g.listed, addr)
		}
	})
}

func (g *group) member(addr string) (m *fakeMember) {
	g.with(func() { m = g.members[addr] })
	return m
}

func (g *group) elect(addr string) { g.with(func() { g.leader = addr }) }

func (m *fakeMember) kill() {
	m.with(func() { m.down = true })
	m.server.Stop()
}

func (m *fakeMember) freeze() { m.with(func() { m.frozen, m.down = true, true }) }

func (m *fakeMember) drop() { m.with(func() { m.frozen = true }) }

func (m *fakeMember) refuse() {
	m.with(func() {
		m.refusing = true
		for _, conn := range m.dialed {
			_ = conn.Close()
		}
	})
}

func (m *fakeMember) repair() { m.with(func() { m.frozen, m.refusing = false, false }) }

func idOf(addr string) uint64 { return uint64(addr[0]) }

// target returns the member that serves a call: this one, or the one to which it forwards.
func (m *fakeMember) target(ctx context.Context) *fakeMember {
	if to := metadata.ValueFromIncomingContext(ctx, "pd-forwarded-host"); len(to) > 0 {
		return m.member(to[0])
	}
	return m
}

func (m *fakeMember) depose() { m.with(func() { m.deposed = true }) }

func (g *group) connect(endpoints ...string) *client.Client {
	c, err := client.New(g.t.Context(), endpoints, client.Options{DialOptions: []grpc.DialOption{grpc.WithContextDialer(g.dial)}})
	require.NoError(g.t, err)
	g.t.Cleanup(c.Close)
	return c
}

func (g *group) dial(ctx context.Context, addr string) (net.Conn, error) {
	m := g.member(addr)
	var refused bool
	g.with(func() { refused = m == nil || m.refusing })
	if refused {
		return nil, errors.New("connection refused")
	}
	conn, err := m.listener.DialContext(ctx)
	if err != nil {
		return nil, err
	}
	g.with(func() {
		m.connections++
		m.dialed = append(m.dialed, conn)
	})
	return &freezing{Conn: conn, to: m}, nil
}

// freezing is a connection that loses what is sent to a frozen member, or comes from it.
type freezing struct {
	net.Conn
	to     *fakeMember
	closed sync.Once
}

func (c *freezing) frozen() (yes bool) {
	c.to.with(func() { yes = c.to.frozen })
	return yes
}

func (c *freezing) Write(p []byte) (int, error) {
	if c.frozen() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c *freezing) Read(p []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(p); err != nil || !c.frozen() {
			return n, err
		}
	}
}

func (c *freezing) Close() error {
	c.closed.Do(func() { c.to.with(func() { c.to.connections-- }) })
	return c.Conn.Close()
}

func (m *fakeMember) GetMembers(ctx context.Context, _ *pdpb.GetMembersRequest) (*pdpb.GetMembersResponse, error) {
	m = m.target(ctx)
	var before func()
	if m.with(func() { before = m.before }); before != nil {
		before()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.leader == "" {
		return nil, status.Error(codes.Unavailable, "no leader")
	}
	resp := &pdpb.GetMembersResponse{Header: &pdpb.ResponseHeader{ClusterId: m.cluster}, Leader: &pdpb.Member{MemberId: idOf(m.leader), ClientUrls: []string{"http://" + m.leader}}}
	for _, addr := range m.listed {
		resp.Members = append(resp.Members, &pdpb.Member{MemberId: idOf(addr), ClientUrls: []string{"http://" + addr}})
	}
	return resp, nil
}

// serve runs f if the member leads.
func (m *fakeMember) serve(f func()) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.leader != m.addr || m.deposed || m.down {
		return status.Error(codes.Unavailable, "not leader")
	}
	f()
	return nil
}

func (m *fakeMember) IsBootstrapped(ctx context.Context, _ *pdpb.IsBootstrappedRequest) (*pdpb.IsBootstrappedResponse, error) {
	return &pdpb.IsBootstrappedResponse{}, m.target(ctx).serve(func() {})
}

func (m *fakeMember) AllocID(ctx context.Context, _ *pdpb.AllocIDRequest) (*pdpb.AllocIDResponse, error) {
	return &pdpb.AllocIDResponse{Id: 1}, m.target(ctx).serve(func() {})
}

func (m *fakeMember) Tso(stream pdpb.PD_TsoServer) error {
	m = m.target(stream.Context())
	responses := make(chan delayedResponse, 1000)
	defer close(responses)
	go sendDelayed(stream, responses)

	for {
		req, err := stream.Recv()
		if err != nil {
			return err
		}
		resp := delayedResponse{TsoResponse: &pdpb.TsoResponse{Count: req.Count}}
		if err := m.serve(func() {
			m.counter++
			resp.due = time.Now().Add(m.delay)
			resp.Timestamp = &pdpb.Timestamp{Physical: m.counter, Logical: int64(req.Count)}
		}); err != nil {
			return err
		}
		responses <- resp
	}
}

type delayedResponse struct {
	*pdpb.TsoResponse
	due time.Time
}

func sendDelayed(stream pdpb.PD_TsoServer, responses <-chan delayedResponse) {
	for resp := range responses {
		select {
		case <-time.After(time.Until(resp.due)):
			_ = stream.Send(resp.TsoResponse) // Recv fails too
		case <-stream.Context().Done():
		}
	}
}

func (m *fakeMember) RegionHeartbeat(stream pdpb.PD_RegionHeartbeatServer) error {
	m = m.target(stream.Context())
	var responses []*pdpb.RegionHeartbeatResponse
	m.with(func() { responses = m.responses })
	for _, resp := range responses {
		if err := stream.Send(resp); err != nil {
			return err
		}
	}
	for {
		if _, err := stream.Recv(); err != nil {
			return err
		}
		if err := m.serve(func() { m.reports++ }); err != nil {
			return err
		}
	}
}

func (m *fakeMember) ReportLinks(ctx context.Context, r *schedulerpb.ReportLinksRequest) (*schedulerpb.ReportLinksResponse, error) {
	return new(schedulerpb.ReportLinksResponse), m.target(ctx).serve(func() { m.links = r })
}
