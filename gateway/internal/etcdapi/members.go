package etcdapi

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// memberLife is how long a silent gateway stays a member. Clients must not forget one that restarts,
// or has not yet reported to a new leader of the schedulers.
const memberLife = 5 * time.Minute

// members is etcd's Cluster service. The members are the gateways that serve the keyspace.
//
// Every list has all gateways that the client may reach, because it may look there for the leader that
// another gateway has named. Their URLs depend on what the client has dialed, since clients such as
// Vault and Patroni replace their endpoints with the list: a short list would cost them their failover,
// and a list of unreachable addresses their connection.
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

	for _, g := range gateways {
		addr := g.Etcd[m.endpoint.Keyspace]
		at := now.Add(-time.Duration(g.AgeSeconds * float64(time.Second)))
		if addr != "" && at.After(m.heard[addr]) {
			m.heard[addr] = at
		}
	}

	m.heard[m.endpoint.Advertised] = now
	maps.DeleteFunc(m.heard, func(_ string, at time.Time) bool { return now.Sub(at) > memberLife })
}

// addrs returns the sorted addresses of the gateways, or nothing if the scheduler has not listed them.
func (m *members) addrs() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Sorted(maps.Keys(m.heard))
}

func (m *members) MemberList(ctx context.Context, _ *pb.MemberListRequest) (*pb.MemberListResponse, error) {
	e := m.endpoint
	e.server.schedulerPoller.gateways.refresh(ctx)

	list, err := m.listFor(dialedBy(ctx))
	if err != nil {
		return nil, err
	}
	return &pb.MemberListResponse{Header: e.currentHeader(ctx), Members: list}, nil
}

// listFor returns the members for a client that has dialed an address.
func (m *members) listFor(d dialed) (list []*pb.Member, _ error) {
	e, addrs := m.endpoint, m.addrs()
	if len(addrs) == 0 {
		if len(e.ClientURLs) == 0 {
			return nil, errStarting
		}
		addrs = []string{e.Advertised}
	}

	// An address on the loopback interface is of no use to the clients of other addresses.
	alike := slices.DeleteFunc(slices.Clone(addrs), func(addr string) bool {
		return hosts.IsLoopback(addr) != hosts.IsLoopback(e.Advertised)
	})
	direct := !d.proxied && slices.ContainsFunc(alike, d.names)
	if len(e.ClientURLs) == 0 && (direct || d.port == "") {
		addrs = alike
	}

	for _, addr := range addrs {
		own := m.scheme() + "://" + addr
		member := &pb.Member{ID: hashID(addr), Name: addr, PeerURLs: []string{own}, ClientURLs: []string{own}}
		switch {
		case len(e.ClientURLs) > 0:
			member.ClientURLs = e.ClientURLs
		case d.port == "":
			// The name may be one that only a proxy knows, such as an upstream of nginx. A guessed
			// port could lead to another keyspace.
		case direct && len(addrs) > 1:
		case addr != e.Advertised && d.mayBeAliasOf(e.Advertised) && hosts.IsLoopback(addr) == hosts.IsLoopback(d.addr()):
			// If the name leads only to this gateway, the client needs the others for its failover.
		default:
			member.ClientURLs = []string{cmp.Or(d.scheme, m.scheme()) + "://" + d.addr()}
		}
		list = append(list, member)
	}
	return list, nil
}

func (m *members) scheme() string {
	if m.endpoint.server.o.TLS.Enabled() {
		return "https"
	}
	return "http"
}
