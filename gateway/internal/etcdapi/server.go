package etcdapi

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/gateway/internal/grpcapi"
	"github.com/flotillakv/flotilla/internal/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/rpc/portmux"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
)

// Options configure a Server. All but Endpoints are required.
type Options struct {
	Endpoints []Endpoint
	Service   *core.Service // admits the calls
	Catalog   *core.Catalog
	Scheduler *scheduler.Client
	Admin     func(context.Context) (*admin.Client, error) // for the leading scheduler's HTTP API
	Client    client.Options                               // for the stores, including the credentials
	TLS       *security.TLS
	Logger    *slog.Logger
	Registry  *prometheus.Registry
	Idle      time.Duration // after which an HTTP connection without requests is closed
	Stall     time.Duration // allowed for each piece of a message

	PeerAddr   string // at which other gateways reach ServePeer
	CacheBytes int    // for keys; each endpoint gets an equal share
}

// Endpoint describes the port of one keyspace.
type Endpoint struct {
	Keyspace   string
	Port       *portmux.Mux // the caller runs and closes it
	Advertised string       // its host:port in the list of members

	// These are optional, and are described in gateway.EtcdConfig.
	ClientURLs       []string
	ProgressInterval time.Duration
}

// Server serves all etcd endpoints of a gateway.
type Server struct {
	o               Options
	metrics         *metrics
	endpoints       []*endpoint
	schedulerPoller *schedulerPoller
	published       atomic.Pointer[keyspace.Catalog] // from which the endpoints last got their views
	peers           *etcdstore.Peers
	arriving        chan struct{}       // has an element for each large request that waits for memory
	lists           *semaphore.Weighted // limits the RangeStreams

	ctx    context.Context // its end stops the schedulerPoller and closes the stores
	cancel context.CancelFunc
	tasks  sync.WaitGroup
}

// Start serves until Stop. It does not wait for the cluster.
func Start(o Options) *Server {
	s := &Server{o: o, metrics: newMetrics(o.Registry), arriving: make(chan struct{}, maxArriving)}
	s.lists = semaphore.NewWeighted(maxLists(o.Service))
	s.peers = s.newPeers()
	s.ctx, s.cancel = context.WithCancel(context.Background())
	if len(o.Endpoints) == 0 {
		return s
	}

	for _, config := range o.Endpoints {
		s.endpoints = append(s.endpoints, newEndpoint(s, config))
	}
	s.schedulerPoller = newSchedulerPoller(s)
	s.schedulerPoller.start()

	for _, e := range s.endpoints {
		s.tasks.Go(func() { _ = e.rpc.Serve(e.Port.RPC()) }) // fails only with the port
		s.tasks.Go(func() { _ = e.web.Serve(e.Port.Web()) }) // likewise
	}
	return s
}

// Stop ends the streams and waiting locks, whose clients then go to another gateway, and lets the other
// calls finish. When ctx ends, it cancels the rest.
func (s *Server) Stop(ctx context.Context) {
	defer context.AfterFunc(ctx, s.cancel)()

	// The stores stay open meanwhile, so that a lock that has waited can delete its key.
	var draining sync.WaitGroup
	draining.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, leaveTimeout)
		defer cancel()
		s.peers.Leave(ctx)
	})
	for _, e := range s.endpoints {
		e.stopping.Store(true)
		e.recheckParked()

		draining.Go(func() { grpcapi.Drain(ctx, e.rpc, &e.running) })
		draining.Go(func() {
			if e.web.Shutdown(ctx) != nil {
				_ = e.web.Close() // its listener is closed already
			}
		})
	}
	draining.Wait()

	s.cancel()
	s.tasks.Wait()
}
