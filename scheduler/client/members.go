package client

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/security"
)

// member is a connection to one scheduler.
type member struct {
	route
	creds credentials.TransportCredentials
	conn  *grpc.ClientConn
	pd    pdpb.PDClient
}

// explain returns the TLS error if the handshake failed, and err otherwise.
func (m *member) explain(err error) error {
	if err != nil {
		if why := security.Failure(m.creds); why != nil {
			return why
		}
	}
	return err
}

// members knows the scheduler's members and holds the connections to them.
type members struct {
	o     Options
	creds credentials.TransportCredentials
	given []string // by the user; always tried as well
	fence survivor.Fence

	mu        sync.Mutex
	clusterID uint64
	known     []string // advertised: the leader's list, and what others have added since
	conns     map[route]*member
	closed    bool
}

func newMembers(endpoints []string, o Options) (*members, error) {
	m := &members{o: o, creds: security.Plaintext(), clusterID: o.ClusterID, conns: make(map[route]*member)}
	for _, e := range endpoints {
		addr, err := hostPort(e)
		if err != nil {
			return nil, err
		}
		m.given = union(m.given, addr)
	}
	if len(m.given) == 0 {
		return nil, errors.New("scheduler: no endpoints given")
	}
	if o.TLS != nil && o.TLS.Enabled() {
		var err error
		if m.creds, err = o.TLS.Credentials(o.Logger); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// BadEndpoint means that an endpoint is neither host:port nor a URL with a port.
type BadEndpoint struct{ Endpoint string }

func (e *BadEndpoint) Error() string {
	return fmt.Sprintf("scheduler: endpoint %q is not host:port", e.Endpoint)
}

// Code returns "invalid_endpoint".
func (e *BadEndpoint) Code() string { return errcode.InvalidEndpoint }

// CheckEndpoint returns a *BadEndpoint if New would reject the endpoint.
func CheckEndpoint(endpoint string) error {
	_, err := hostPort(endpoint)
	return err
}

// hostPort returns the host:port of an endpoint, which may be a URL.
func hostPort(endpoint string) (string, error) {
	text := endpoint
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || u.Port() == "" {
		return "", &BadEndpoint{endpoint}
	}
	return u.Host, nil
}

func (m *members) cluster() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.clusterID
}

// endpoints returns the advertised addresses, followed by the given ones.
func (m *members) endpoints() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return union(slices.Clone(m.known), m.given...)
}

// leads returns nil if the member serves a request that only the leader serves.
func (m *members) leads(ctx context.Context, x *member) error {
	_, err := x.pd.IsBootstrapped(ctx, &pdpb.IsBootstrappedRequest{Header: m.header()})
	return err
}

func (m *members) header() *pdpb.RequestHeader { return &pdpb.RequestHeader{ClusterId: m.cluster()} }

func isMismatch(err error) bool {
	var mismatch *ClusterMismatch
	return errors.As(err, &mismatch)
}

func isHandshake(err error) bool {
	var handshake *security.HandshakeError
	return errors.As(err, &handshake)
}

// list is one member's answer to GetMembers, as advertised addresses.
type list struct {
	leader  string
	members []string
	byID    map[uint64]string // the first address of each member
}

// ask returns a member's list. It records the cluster id, and the addresses that are new.
func (m *members) ask(ctx context.Context, x *member) (list, error) {
	resp, err := x.pd.GetMembers(ctx, &pdpb.GetMembersRequest{Header: m.header()})
	if err != nil {
		return list{}, x.explain(err)
	}
	if err := headerError(resp.Header); err != nil {
		return list{}, err
	}
	id := resp.Header.GetClusterId()
	if id == 0 || len(resp.Leader.GetClientUrls()) == 0 {
		return list{}, errors.New(phrase.NoLeader)
	}
	l := list{byID: make(map[uint64]string)}
	if l.leader, err = hostPort(resp.Leader.ClientUrls[0]); err != nil {
		return list{}, err
	}
	for _, x := range append(resp.Members, resp.Leader) {
		for _, u := range x.ClientUrls {
			if addr, err := hostPort(u); err == nil {
				l.members = union(l.members, addr)
				l.byID[x.MemberId] = cmp.Or(l.byID[x.MemberId], addr)
			}
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.clusterID != 0 && m.clusterID != id {
		return list{}, &ClusterMismatch{Found: id, Why: fmt.Sprintf("an endpoint belongs to cluster %d, not to %d", id, m.clusterID)}
	}
	m.clusterID, m.known = id, union(m.known, l.members...)
	return l, nil
}

// union appends the addresses that all does not have yet.
func union(all []string, more ...string) []string {
	for _, addr := range more {
		if !slices.Contains(all, addr) {
			all = append(all, addr)
		}
	}
	return all
}

// settle forgets the members that the leader does not list, and closes all connections but those
// to keep. The next search then meets no connection that has died silently.
func (m *members) settle(l list, keep []route) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.known = l.members
	for r, x := range m.conns {
		if !slices.Contains(keep, r) {
			_ = x.conn.Close() // nobody waits for its calls
			delete(m.conns, r)
		}
	}
}

// disconnect closes a connection that no call uses, so that the next dial creates a new one.
func (m *members) disconnect(x *member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if x != nil && m.conns[x.route] == x {
		_ = x.conn.Close() // fails only if it is closed
		delete(m.conns, x.route)
	}
}

// dial returns the connection of a route, creating it if necessary. It sends nothing.
func (m *members) dial(r route) (*member, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, context.Canceled
	}
	if x := m.conns[r]; x != nil {
		return x, nil
	}
	creds := m.creds.Clone()
	options := m.dialOptions(creds,
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second, PermitWithoutStream: true}),
		// With adaptive windows, gRPC would send a ping for each response with timestamps.
		grpc.WithStaticStreamWindowSize(4<<20),
		grpc.WithStaticConnWindowSize(4<<20),
		// A search dials again after each of its own pauses; gRPC's must not grow beyond them.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: lastPause, Multiplier: 1, Jitter: 0.2, MaxDelay: lastPause},
			MinConnectTimeout: tryTimeout,
		}),
	)
	conn, err := network.Dial(r.addr, append(options, r.interceptors()...)...)
	if err != nil {
		return nil, errors.Wrapf(err, "scheduler %s: dial", r.addr)
	}
	x := &member{route: r, creds: creds, conn: conn, pd: pdpb.NewPDClient(conn)}
	m.conns[r] = x
	return x, nil
}

// dialOptions returns the options of a connection. The user's come last, and so take precedence.
func (m *members) dialOptions(creds credentials.TransportCredentials, more ...grpc.DialOption) []grpc.DialOption {
	return slices.Concat([]grpc.DialOption{
		grpc.WithTransportCredentials(creds),
		m.fence.DialOption(),
		grpc.WithDefaultCallOptions(codec.CallOption(), grpc.MaxCallRecvMsgSize(1<<30), grpc.MaxCallSendMsgSize(64<<20)),
	}, more, m.o.DialOptions)
}

func (m *members) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed = true
	for _, x := range m.conns {
		_ = x.conn.Close() // its calls have ended
	}
}
