package gateway

import (
	"cmp"
	"context"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/rpc/linkcheck"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
)

const (
	// These are the times from the beginning of one round to that of the next.
	quietInterval    = 3 * time.Second
	troubledInterval = time.Second

	// linkTimeout is as long as the scheduler's own probes wait for a busy store.
	linkTimeout = 2500 * time.Millisecond
)

// links checks the gateway's links. While they work, a round is one small call to the scheduler and
// one to each store. Requests cannot take its place, because a gateway that is not ready gets none.
type links struct {
	scheduler *scheduler.Client
	web       *http.Client // for the scheduler's HTTP API
	tls       *security.TLS
	host      string            // Options.Host
	conns     *storeconn.Pool   // its own, so that a check never waits behind a large response
	addrs     map[uint64]string // of the stores; nil until the scheduler has listed them
	dead      int               // how many of them were silent, and not up, when the scheduler last responded
}

// followCluster keeps the readiness current and reports broken links, until ctx ends.
func (s *Server) followCluster(ctx context.Context) {
	defer s.links.conns.Close()
	defer s.links.web.CloseIdleConnections()
	if !s.awaitCluster(ctx) {
		return
	}
	s.etcd.Refresh(ctx) // a gateway that is ready has opened the cluster's ports

	var unreachable atomic.Pointer[[]uint64]
	unreachable.Store(new([]uint64))
	host, _ := os.Hostname() // without one, the address serves
	host = cmp.Or(s.links.host, host)
	leader, _ := s.scheduler.LeaderAddr(ctx)
	source := scheduler.LinkSource{Gateway: reportedName(s.Addr(), host, leader), UnreachableStores: func() []uint64 { return *unreachable.Load() }}
	source.EtcdState, source.EtcdFormat = s.clusterPorts.state.Load, etcdrow.NewestVersion
	source.MetricsAddr, source.Config = s.advertised, s.report()
	source.ReachedLimits = s.reached.recent
	source.Usage, source.Stopping = func() []byte { return s.service.Usage().Encode() }, s.orderly.Load
	s.tasks.Go(func() { s.scheduler.ReportLinks(ctx, source) })

	var state reach
	for {
		r := s.links.check(ctx, s.service.HoldsRawKeys())
		if ctx.Err() != nil {
			return
		}
		s.failIfRevoked(r.schedulerErr)
		checks := state.observe(r)
		s.etcd.SetCutOff(firstFailure(checks) != nil && !r.sharedOutage)
		s.setReadiness(checks)
		unreachable.Store(new(state.unreachable()))

		interval := quietInterval
		if state.troubled() {
			interval = troubledInterval
		}
		if env.Real().Sleep(ctx, interval-time.Since(r.began)) != nil {
			return
		}
	}
}

// failIfRevoked asks the program to end a gateway whose certificate is revoked. Clients move to
// another gateway when a port closes, but not when their requests are denied.
func (s *Server) failIfRevoked(schedulerErr error) {
	if err := caller.OwnRevocation(schedulerErr, s.links.tls); err != nil {
		s.fail(err)
	}
}

// reportedName returns the host:port by which findings name the gateway. The machine's name replaces
// an address that gateways on other machines may have too.
func reportedName(addr, hostname, schedulerAddr string) string {
	host, port, _ := net.SplitHostPort(addr) // it is a listener's
	own, _ := netip.ParseAddr(host)
	theirs, _ := netip.ParseAddrPort(schedulerAddr) // a host name counts as another machine
	if hostname != "" && (own.IsUnspecified() || own.IsLoopback() && !theirs.Addr().IsLoopback()) {
		return net.JoinHostPort(hostname, port)
	}
	return addr
}

// check runs one round. raw says that the cluster holds raw keys.
func (l *links) check(ctx context.Context, raw bool) round {
	r := round{began: time.Now()}
	limited, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()

	// The stores are checked at their last known addresses, so a silent scheduler does not delay that.
	addrs := l.addrs
	var listing sync.WaitGroup
	listing.Go(func() { r.schedulerErr = l.listStores(limited) })
	if addrs == nil {
		listing.Wait()
		addrs = l.addrs
	}
	r.silent = linkcheck.ClientPorts(limited, l.conns, addrs)
	listing.Wait()
	r.ended = time.Now()

	if r.schedulerErr != nil {
		r.sharedOutage = l.storesLackSchedulerToo(ctx, r.silent)
		r.servesRaw = raw && r.sharedOutage
		return r
	}

	if len(r.silent) > 0 {
		r.stores = l.describeStores(ctx)
	}
	l.dead = countDead(r)
	return r
}

// countDead goes by a state that takes a while to change. A leader that is cut off together with the
// gateway finds the other stores silent too, but does not lead for that long.
func countDead(r round) (n int) {
	if r.stores != nil {
		for _, s := range r.stores.Stores {
			if s.Store.StateName != "Up" && slices.Contains(r.silent, s.Store.ID) {
				n++
			}
		}
	}
	return n
}

// storesLackSchedulerToo reports whether most live stores respond, and none of them reaches the scheduler.
// Other gateways are then no better than this one. A minority shows nothing, because it may be cut
// off together with the gateway, as the store of the same host is.
func (l *links) storesLackSchedulerToo(ctx context.Context, silent []uint64) bool {
	ctx, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()

	responding := maps.Clone(l.addrs)
	for _, id := range silent {
		delete(responding, id)
	}

	without := linkcheck.Unreachable(responding, func(id uint64, addr string) bool {
		conn, err := l.conns.AcquireAt(id, addr)
		if err != nil {
			return false
		}
		resp, err := healthpb.NewHealthClient(conn).Check(ctx, &healthpb.HealthCheckRequest{Service: storeconn.SchedulerContact})
		conn.Release(storeconn.Unreachable(err))
		return resp.GetStatus() == healthpb.HealthCheckResponse_SERVING
	})
	return 2*len(responding) > len(l.addrs)-l.dead && len(without) == len(responding)
}

func (l *links) listStores(ctx context.Context) error {
	stores, err := l.scheduler.GetAllStores(ctx)
	if err != nil {
		return err
	}

	l.addrs = make(map[uint64]string, len(stores))
	for _, s := range stores {
		l.addrs[s.Id] = s.Address
	}
	return nil
}

// describeStores asks which stores are up and lead regions, which PD's gRPC service does not say. It
// returns nil after an error.
func (l *links) describeStores(ctx context.Context) *admin.Stores {
	ctx, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()

	api, err := l.admin(ctx)
	if err != nil {
		return nil
	}
	stores, _, _ := api.Stores(ctx) // the next round asks again
	return stores
}

// admin returns a client for the HTTP API of the leading scheduler. The regular checks of the links
// notice a change of leadership, so the client need not call the leader to find it.
func (l *links) admin(ctx context.Context) (*admin.Client, error) {
	return admin.Dial(ctx, l.scheduler.LeaderAddr, l.web, l.tls.Enabled())
}
