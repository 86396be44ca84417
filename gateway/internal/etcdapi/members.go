package etcdapi

import (
	"context"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// memberLife is how long a silent gateway stays a member. Clients must not forget one that restarts,
// or has not yet reported to a new leader of the schedulers.
const memberLife = 5 * time.Minute

// members is etcd's Cluster service. The members are the gateways that serve the keyspace.
//
// Clients such as Patroni replace their endpoints with the list. A short list would cost them their
// failover, and unreachable addresses their connection, while after an error they keep what they have.
// So the list is only given to a client that is known to reach the gateways at those addresses.
type members struct {
	pb.UnimplementedClusterServer
	endpoint *endpoint

	mu    sync.Mutex
	heard map[string]time.Time // by advertised address; nil until the scheduler has responded
}

func hashID(name string) uint64 { return max(xxhash.Sum64String(name), 1) }

// learn takes in the scheduler's list of gateways.
func (m *members) learn(gateways []admin.Gateway, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.heard == nil {
		m.heard = make(map[string]time.Time)
	}

	own := m.endpoint.Advertised
	for _, g := range gateways {
		// An address on the loopback interface is of no use to the clients of other addresses.
		addr := g.Etcd[m.endpoint.Keyspace]
		at := now.Add(-time.Duration(g.AgeSeconds * float64(time.Second)))
		if addr != "" && isLoopback(addr) == isLoopback(own) && at.After(m.heard[addr]) {
			m.heard[addr] = at
		}
	}

	m.heard[own] = now
	maps.DeleteFunc(m.heard, func(_ string, at time.Time) bool { return now.Sub(at) > memberLife })
}

func (m *members) MemberList(ctx context.Context, _ *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	e := m.endpoint
	if len(e.ClientURLs) == 0 {
		e.server.schedulerPoller.gateways.refresh(ctx)
	}

	list, err := m.listFor(dialedAddr(ctx))
	if err != nil {
		return nil, err
	}
	return &pb.MemberListResponse{Header: e.currentHeader(ctx), Members: list}, nil
}

// listFor returns the members for a client that has dialed an address.
func (m *members) listFor(dialed string) (list []*pb.Member, _ error) {
	e := m.endpoint
	member := func(addr string, urls ...string) *pb.Member {
		return &pb.Member{ID: hashID(addr), Name: addr, ClientURLs: urls}
	}
	scheme := "http://"
	if e.server.o.TLS.Enabled() {
		scheme = "https://"
	}

	m.mu.Lock()
	addrs := slices.Sorted(maps.Keys(m.heard))
	m.mu.Unlock()

	_, _, portErr := net.SplitHostPort(dialed)
	switch {
	case len(e.ClientURLs) > 0:
		return []*pb.Member{member(e.Advertised, e.ClientURLs...)}, nil
	case len(addrs) == 0:
		return nil, errStarting
	case len(addrs) == 1 && portErr == nil:
		return []*pb.Member{member(e.Advertised, scheme+dialed)}, nil
	case !slices.ContainsFunc(addrs, func(addr string) bool { return namesAddr(dialed, addr) }):
		return nil, status.Errorf(codes.FailedPrecondition, "flotilla: this client has dialed %.100q, "+
			"and may not reach the gateways at %s: dial one of those, or set the gateways' etcd.advertise-client-urls",
			dialed, strings.Join(addrs, ", "))
	}

	for _, addr := range addrs {
		list = append(list, member(addr, scheme+addr))
	}
	return list, nil
}

// dialedAddr returns the authority of a gRPC call, or the host of an HTTP request.
func dialedAddr(ctx context.Context) string {
	for _, key := range []string{":authority", "x-forwarded-host"} {
		if values := metadata.ValueFromIncomingContext(ctx, key); len(values) > 0 {
			return values[0]
		}
	}
	return ""
}

// namesAddr reports whether an authority stands for addr. Some clients leave out the port.
func namesAddr(authority, addr string) bool {
	host, port, _ := net.SplitHostPort(addr)
	return strings.EqualFold(authority, addr) || strings.EqualFold(authority, host) ||
		isLoopback(authority) && isLoopback(addr) && strings.HasSuffix(authority, ":"+port)
}

func isLoopback(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
