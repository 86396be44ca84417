package client

import (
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
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"

	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/codec"
	"github.com/flotillakv/flotilla/security"
)

// member is a connection to one scheduler.
type member struct {
	addr  string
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

// members knows the scheduler's members and which of them leads.
type members struct {
	o     Options
	creds credentials.TransportCredentials
	given []string // by the user; always tried as well

	finding sync.Mutex // serializes searches for the leader

	mu        sync.Mutex
	clusterID uint64
	known     []string // advertised, in the newest answer
	conns     map[string]*member
	current   *member // the leader, as far as known
	closed    bool
}

func newMembers(endpoints []string, o Options) (*members, error) {
	m := &members{o: o, creds: security.Plaintext(), clusterID: o.ClusterID, conns: make(map[string]*member)}
	for _, e := range endpoints {
		addr, err := hostPort(e)
		if err != nil {
			return nil, err
		}
		if !slices.Contains(m.given, addr) {
			m.given = append(m.given, addr)
		}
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
	all := slices.Clone(m.known)
	for _, g := range m.given {
		if !slices.Contains(all, g) {
			all = append(all, g)
		}
	}
	return all
}

// leader returns the leader, searching for it if it is unknown.
func (m *members) leader(ctx context.Context) (*member, error) {
	if l := m.lead(); l != nil {
		return l, nil
	}
	m.finding.Lock()
	defer m.finding.Unlock()
	if l := m.lead(); l != nil {
		return l, nil // another goroutine has just found it
	}
	return m.find(ctx)
}

func (m *members) lead() *member {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.current
}

// suspect makes the next call look for the leader again.
func (m *members) suspect(l *member) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.current == l {
		m.current = nil
	}
}

// find asks all members concurrently and returns the first reachable leader that one names.
func (m *members) find(ctx context.Context) (*member, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		from *member
		resp *pdpb.GetMembersResponse
		err  error
	}
	endpoints := m.endpoints()
	answers := make(chan answer, len(endpoints))
	for _, addr := range endpoints {
		x, err := m.dial(addr)
		if err != nil {
			return nil, err
		}
		m.o.Env.Go(func() {
			resp, err := x.pd.GetMembers(ctx, &pdpb.GetMembersRequest{Header: &pdpb.RequestHeader{ClusterId: m.cluster()}})
			answers <- answer{x, resp, x.explain(err)}
		})
	}
	var last error
	answered := false
	var silent *member // the leader, at an address that has not answered
	for range endpoints {
		a := <-answers
		if a.err == nil {
			var advertised *member
			if advertised, a.err = m.adopt(a.resp); a.err == nil {
				if l := m.reach(ctx, advertised, a.from); l != nil {
					return m.follow(l), nil
				}
				silent = advertised
				continue
			}
		}
		switch {
		case !isMismatch(a.err):
			// Prefer the error of a connected member, which may soon know a leader, and
			// then a certificate error, which the user can fix.
			talks := a.from.conn.GetState() == connectivity.Ready
			if talks || !answered && !isHandshake(last) {
				last = a.err
			}
			answered = answered || talks
		case slices.Contains(m.given, a.from.addr):
			return nil, a.err
		}
	}
	if silent != nil {
		return m.follow(silent), nil
	}
	return nil, last
}

// advertisedTimeout limits the wait for an advertised address after another one has responded.
const advertisedTimeout = 300 * time.Millisecond

// reach returns the leader at its advertised address, or at the one that has just
// answered: with port forwarding the advertised one may lead nowhere, or to another
// cluster. It returns nil if the leader answers at neither.
func (m *members) reach(ctx context.Context, advertised, answered *member) *member {
	if advertised == answered {
		return advertised
	}
	limited, cancel := context.WithTimeout(ctx, advertisedTimeout)
	defer cancel()
	switch {
	case m.leads(limited, advertised):
		return advertised
	case m.leads(ctx, answered):
		return answered
	}
	return nil
}

// leads reports whether a member serves a request that only the leader serves.
func (m *members) leads(ctx context.Context, x *member) bool {
	_, err := x.pd.IsBootstrapped(ctx, &pdpb.IsBootstrappedRequest{Header: &pdpb.RequestHeader{ClusterId: m.cluster()}})
	return err == nil
}

// follow directs future calls to l.
func (m *members) follow(l *member) *member {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.current = l
	return l
}

func isMismatch(err error) bool {
	var mismatch *ClusterMismatch
	return errors.As(err, &mismatch)
}

func isHandshake(err error) bool {
	var handshake *security.HandshakeError
	return errors.As(err, &handshake)
}

// adopt records the cluster id and members of a response, and returns the leader at its
// advertised address.
func (m *members) adopt(resp *pdpb.GetMembersResponse) (*member, error) {
	if err := headerError(resp.Header); err != nil {
		return nil, err
	}
	id := resp.Header.GetClusterId()
	if id == 0 || len(resp.Leader.GetClientUrls()) == 0 {
		return nil, errors.New("no leader")
	}
	if own := m.cluster(); own != 0 && own != id {
		return nil, &ClusterMismatch{Found: id, Why: fmt.Sprintf("an endpoint belongs to cluster %d, not to %d", id, own)}
	}
	var known []string
	for _, x := range resp.Members {
		for _, u := range x.ClientUrls {
			if addr, err := hostPort(u); err == nil {
				known = append(known, addr)
			}
		}
	}
	addr, err := hostPort(resp.Leader.ClientUrls[0])
	if err != nil {
		return nil, err
	}
	l, err := m.dial(addr)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.clusterID, m.known = id, known
	return l, nil
}

// dial returns the connection to addr, creating it if necessary. It sends nothing.
func (m *members) dial(addr string) (*member, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, context.Canceled
	}
	if x := m.conns[addr]; x != nil {
		return x, nil
	}
	creds := m.creds.Clone()
	options := append([]grpc.DialOption{
		grpc.WithTransportCredentials(creds),
		grpc.WithDefaultCallOptions(codec.CallOption(), grpc.MaxCallRecvMsgSize(1<<30), grpc.MaxCallSendMsgSize(64<<20)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second, PermitWithoutStream: true}),
		// The member may be starting too: reconnect sooner than gRPC's default of one second.
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: firstPause, Multiplier: 1.6, Jitter: 0.2, MaxDelay: lastPause},
			MinConnectTimeout: tryTimeout,
		}),
	}, m.o.DialOptions...)
	conn, err := network.Dial(addr, options...)
	if err != nil {
		return nil, errors.Wrapf(err, "scheduler %s: dial", addr)
	}
	x := &member{addr: addr, creds: creds, conn: conn, pd: pdpb.NewPDClient(conn)}
	m.conns[addr] = x
	return x, nil
}

func (m *members) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.closed, m.current = true, nil
	for _, x := range m.conns {
		_ = x.conn.Close() // its calls have ended
	}
}
