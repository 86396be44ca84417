package server

import (
	"net/http"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/keepalive"

	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/proto/codec"
)

// peers holds a member's connections to the client ports of the others.
type peers struct {
	web     *http.Client
	options []grpc.DialOption

	mu    sync.Mutex
	conns map[string]*grpc.ClientConn // by host:port
}

func (s *Server) newPeers() (*peers, error) {
	web, err := s.config.Security.HTTPClient(s.log)
	if err != nil {
		return nil, err
	}
	web.Transport = s.auditor.Transport(web.Transport.(*http.Transport))
	return &peers{web: web, conns: make(map[string]*grpc.ClientConn), options: append(s.host.dialOptions(),
		grpc.WithTransportCredentials(s.dialing),
		grpc.WithDefaultCallOptions(codec.CallOption(), grpc.MaxCallRecvMsgSize(maxResponseBytes)),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 2, Jitter: 0.2, MaxDelay: time.Second}, MinConnectTimeout: 3 * time.Second,
		}),
	)}, nil
}

// conn returns the connection to addr, which must be one of the members' addresses. It closes
// the connections to former members.
func (p *peers) conn(addr string, members []string) (*grpc.ClientConn, error) {
	if !slices.Contains(members, addr) {
		return nil, errNoSuchMember(addr)
	}
	p.keep(members)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.conns[addr] == nil {
		conn, err := network.Dial(addr, p.options...)
		if err != nil {
			return nil, callError(err)
		}
		p.conns[addr] = conn
	}
	return p.conns[addr], nil
}

func (p *peers) keep(addrs []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for addr, conn := range p.conns {
		if !slices.Contains(addrs, addr) {
			_ = conn.Close() // its calls fail, and their clients try again
			delete(p.conns, addr)
		}
	}
}

func (p *peers) close() {
	p.keep(nil)
	p.web.CloseIdleConnections()
}
