package etcdapi

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/gateway/internal/grpcapi"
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

	CacheBytes int                          // for keys; each endpoint gets an equal share
	Sequencers func() *etcdstore.Sequencers // see etcdstore.LinkOptions.Local; may be nil

	// Follow is called with each catalog before the endpoints see it. Only it may call Add and Remove,
	// and not once Stop has been called.
	Follow func(*Server, *keyspace.Catalog)
}

// Endpoint describes the port of one keyspace.
type Endpoint struct {
	Keyspace   string
	Port       *portmux.Mux // from NewMixed; the caller runs it after Add, and closes it
	Advertised string       // its host:port in the list of members

	// These are optional, and are described in gateway.EtcdConfig.
	ClientURLs       []string
	ProgressInterval time.Duration
	Limits           Limits
}

// Server serves all etcd endpoints of a gateway.
type Server struct {
	o               Options
	metrics         *metrics
	current         atomic.Pointer[[]*endpoint] // a change replaces the slice
	schedulerPoller *schedulerPoller
	published       atomic.Pointer[keyspace.Catalog] // from which the endpoints last got their views
	links           *etcdstore.Links
	linked          atomic.Bool // the opposite of SetCutOff's argument
	gathering       sync.Mutex  // held while the metrics of all keyspaces are in memory
	snapshots       *snapshots

	ctx    context.Context // its end stops the schedulerPoller and closes the stores
	cancel context.CancelFunc
	tasks  sync.WaitGroup
}

// Start serves until Stop. It does not wait for the cluster.
func Start(o Options) *Server {
	s := &Server{o: o, metrics: newMetrics(o.Registry)}
	s.snapshots = newSnapshots()
	s.links = s.newLinks()
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.schedulerPoller = newSchedulerPoller(s)

	for _, config := range o.Endpoints {
		s.Add(config)
	}
	s.schedulerPoller.start()
	return s
}

func (s *Server) endpoints() []*endpoint {
	if all := s.current.Load(); all != nil {
		return *all
	}
	return nil
}

// Refresh waits briefly until Follow and the endpoints have seen the present catalog.
func (s *Server) Refresh(ctx context.Context) { s.schedulerPoller.catalog.refresh(ctx) }

// Add serves a further keyspace.
func (s *Server) Add(config Endpoint) {
	e := newEndpoint(s, config)
	s.current.Store(new(append(slices.Clone(s.endpoints()), e)))
	s.schedulerPoller.gc.wake()
	s.schedulerPoller.sizes.wake()

	e.Port.Suspend()
	s.tasks.Go(func() { e.followWithdrawal(s.ctx) })

	all := s.o.Service.Connections()
	e.Port.SetAdmission(all.Admission(e.Keyspace))
	s.tasks.Go(func() { _ = e.rpc.Serve(all.Identify(e.Port.RPC(), e.Keyspace, true)) }) // fails only with the port
	s.tasks.Go(func() { _ = e.serveWeb(all.Identify(e.Port.Web(), e.Keyspace, false)) }) // likewise
}

// Remove stops serving a keyspace that was added. Its calls get some seconds to finish.
func (s *Server) Remove(name string) {
	all := s.endpoints()
	i := slices.IndexFunc(all, func(e *endpoint) bool { return e.Keyspace == name })
	e := all[i]
	s.current.Store(new(slices.Concat(all[:i], all[i+1:])))

	// Watches must end with an error that clients do not retry, as checkServable explains.
	e.publish(&view{err: status.Errorf(codes.FailedPrecondition,
		"flotilla: keyspace %q was dropped, or its application was removed", name)})
	s.metrics.forget(name)

	s.tasks.Go(func() {
		ctx, cancel := context.WithTimeout(s.ctx, retireDelay)
		defer cancel()
		e.drain(ctx)
	})
}

// Stop ends the streams and waiting locks, whose clients then go to another gateway, and lets the other
// calls finish. When ctx ends, it cancels the rest.
func (s *Server) Stop(ctx context.Context) {
	defer context.AfterFunc(ctx, s.cancel)()

	// The stores stay open meanwhile, so that a lock that has waited can delete its key.
	var draining sync.WaitGroup
	for _, e := range s.endpoints() {
		draining.Go(func() { e.drain(ctx) })
	}
	draining.Wait()

	s.cancel()
	s.tasks.Wait()
}

// drain closes the endpoint's connections when their calls have finished, or ctx ends.
func (e *endpoint) drain(ctx context.Context) {
	e.stopping.Store(true)
	e.withdrawal.due.signal()
	e.recheckParked()

	var draining sync.WaitGroup
	draining.Go(func() { grpcapi.Drain(ctx, e.rpc, &e.running) })
	if e.web.Shutdown(ctx) != nil {
		_ = e.web.Close() // its listener is closed already
	}
	draining.Wait()
}
