package gateway

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/gateway/internal/etcdapi"
	"github.com/flotillakv/flotilla/gateway/internal/grpcapi"
	"github.com/flotillakv/flotilla/gateway/internal/httpapi"
	"github.com/flotillakv/flotilla/internal/probe"
	"github.com/flotillakv/flotilla/internal/rpc/portmux"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/kv/client"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/guard"
)

const (
	// maxHeader has room for a scan's three keys in percent-encoding, and its page token.
	maxHeader = 16 * core.MaxKey
	// idleTimeout is longer than that of common clients and proxies, so that they close first.
	idleTimeout = 2 * time.Minute
)

// Options configure a Server. Only Addr and Schedulers are required.
type Options struct {
	Addr       string
	Schedulers []string
	TLS        *security.TLS // for the port and towards the cluster
	Logger     *slog.Logger
	Registry   *prometheus.Registry // nil means a new one, with the metrics of the process

	// Sequencers is for a process that also runs a store, whose sequencers the gateway then calls
	// directly. It returns nil while that store is down.
	Sequencers func() *etcdstore.Sequencers

	Client         client.Options // for the clients of the cluster; Start adds the credentials
	Memory         int64          // bytes of requests and responses in progress
	Timeout        time.Duration  // for a request, including its retries
	Stall          time.Duration  // how long a client may take for 256 KiB of a message; 0 means 30s
	MaxConnections int            // 0 derives it from Memory and the limit for open files

	// Host replaces the machine's own name in reports, if Addr is on all interfaces.
	Host string

	config      []byte            // the result of Config.report
	connections *core.Connections // set by Start

	acceptsTokens func() bool // whether the ports admit a client without a certificate

	Etcd          []EtcdEndpoint // further ports, which serve etcd's API
	AdvertiseAddr string         // described in PortConfig

	ClusterPorts ClusterPortOptions
}

// Server is a running gateway.
type Server struct {
	log       *slog.Logger
	scheduler *scheduler.Client
	service   *core.Service
	links     links
	reached   *reachedLimits
	port      *portmux.Mux
	web       *http.Server
	rpc       *grpcapi.Server
	etcd      *etcdapi.Server
	etcdPorts []etcdapi.Endpoint // those of Options.Etcd

	clusterPorts *clusterPorts

	advertised string // the result of advertisedAddr
	config     []byte // as in Options

	checks  atomic.Pointer[[]probe.Check] // the conditions of readiness
	orderly atomic.Bool                   // set by Shutdown, but not by Close
	failed  chan error
	cancel  context.CancelFunc
	tasks   sync.WaitGroup
	stop    sync.Once
}

// Start opens the port and serves until Shutdown or Close, even if ctx ends before.
func Start(ctx context.Context, o Options) (*Server, error) {
	o.TLS = cmp.Or(o.TLS, new(security.TLS))
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	o.Stall = cmp.Or(o.Stall, 30*time.Second)
	o.Memory = cmp.Or(o.Memory, core.DefaultMemory)
	s, m := &Server{log: o.Logger, failed: make(chan error, 1+len(o.Etcd))}, newMetrics(o)
	s.reached = &reachedLimits{log: s.log, counter: m.limited}
	o.connections = core.NewConnections(core.ConnectionOptions{Limit: connectionLimit(o), Reached: s.reached.note, Rejected: m.refused.Inc})
	m.addConnections(o.connections.Count)

	o.acceptsTokens = func() bool { return s.service.AcceptsTokens() } // the service exists before the first handshake
	var err error
	if s.port, err = listen(s.openWhileNotServing(o), "server.addr", o.Addr); err != nil {
		return nil, err
	}
	s.port.SetAdmission(o.connections.Admission(""))
	if err := s.listenEtcd(o); err != nil {
		s.closePorts()
		return nil, err
	}
	if err := s.connect(&o); err != nil {
		s.closePorts()
		return nil, err
	}
	s.advertised, s.config = s.advertisedAddr(o), o.config
	s.rpc = grpcapi.New(s.service, grpcapi.Options{Logger: s.log, Observe: m.observer("grpc"), Idle: idleTimeout, Stall: o.Stall})
	s.web = &http.Server{
		Handler:           s.withStatus(httpapi.New(s.service, httpapi.Options{Observe: m.observer("http"), ClientTimeout: o.Stall}), m.registry),
		ConnContext:       guard.ConnContext,
		MaxHeaderBytes:    maxHeader,
		ReadHeaderTimeout: portmux.SniffTimeout,
		IdleTimeout:       idleTimeout,
	}
	s.checks.Store(&[]probe.Check{{Name: "cluster", What: "no scheduler has responded yet"}})
	m.addReadiness(s.readiness)
	guard.WarnOfPlaintext(o.TLS, s.log, o.Addr)
	s.log.Info("gateway started", "addr", s.Addr(), "schedulers", o.Schedulers, "tls", o.TLS.Enabled(),
		"max_connections", connectionLimit(o))

	ctx, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
	s.serveEtcd(ctx, o, m)
	s.tasks.Go(func() { s.followCluster(ctx) })
	s.tasks.Go(func() { s.reportCallers(ctx) })
	s.tasks.Go(func() { watchCertificate(ctx, o) })
	s.tasks.Go(func() { _ = s.rpc.ServeWeb(s.web, o.connections.Identify(s.port.Web(), "", false)) }) // fails only with the port
	s.tasks.Go(func() { _ = s.rpc.Serve(o.connections.Identify(s.port.RPC(), "", true)) })            // likewise
	s.tasks.Go(func() { s.accept(ctx, s.port) })
	return s, nil
}

// openWhileNotServing returns options with which a site that does not serve admits clients without a
// certificate. If the site has no tokens yet, a failed handshake would hide from such a client that its
// write had no effect. The client can get only not_serving and the verdicts of the probes.
func (s *Server) openWhileNotServing(o Options) Options {
	o.acceptsTokens = func() bool { return s.service.AcceptsTokens() || !s.service.Catalog().ShouldBeChosen() }
	return o
}

func (s *Server) accept(ctx context.Context, port *portmux.Mux) {
	if err := port.Run(); ctx.Err() == nil {
		s.fail(fmt.Errorf("accept connections: %w", err))
	}
}

func (s *Server) closePorts() {
	s.port.Close()
	for _, e := range s.etcdPorts {
		e.Port.Close()
	}
}

// connect creates the service, and adds the credentials to o.Client. It sends nothing yet.
func (s *Server) connect(o *Options) error {
	credentials, err := o.TLS.Credentials(s.log)
	if err != nil {
		return err
	}
	web, err := o.TLS.HTTPClient(s.log)
	if err != nil {
		return err
	}
	if s.scheduler, err = scheduler.Open(o.Schedulers, scheduler.Options{Logger: s.log, TLS: o.TLS}); err != nil {
		return err
	}
	o.Client.Logger = cmp.Or(o.Client.Logger, s.log)
	o.Client.DialOptions = append(slices.Clip(o.Client.DialOptions), grpc.WithTransportCredentials(credentials))
	s.service = core.New(core.Options{
		Scheduler: s.scheduler, Client: o.Client, Memory: o.Memory, Timeout: o.Timeout, Secured: o.TLS.Enabled(),
		Connections: o.connections, Reached: s.reached.note,
	})

	s.links = links{scheduler: s.scheduler, web: web, conns: storeconn.New(storeconn.Options{Dial: append(slices.Clip(o.Client.DialOptions), storeconn.ForChecks)})}
	s.links.tls, s.links.host = o.TLS, o.Host
	return nil
}

// watchCertificate logs the faults and the approaching expiry of the certificate until ctx ends.
func watchCertificate(ctx context.Context, o Options) {
	files := *o.TLS
	files.AdminCN = []string{""} // Watch warns of an empty list, but a gateway has nothing to administer
	files.Internal().Watch(ctx, certificateUse(o), o.Logger)
}

// Addr returns the address of the port.
func (s *Server) Addr() string { return s.port.Addr().String() }

func (s *Server) fail(err error) {
	select {
	case s.failed <- err:
	default: // an earlier error is waiting
	}
}

// Done receives an error if a port fails, or the cluster has revoked the gateway's certificate.
func (s *Server) Done() <-chan error { return s.failed }

// Shutdown closes the ports, ends the watches and lets other requests finish. When ctx ends, it closes
// the remaining connections.
func (s *Server) Shutdown(ctx context.Context) {
	s.stop.Do(func() {
		s.log.Info("gateway stopping")
		s.orderly.Store(ctx.Err() == nil)
		s.cancel()
		s.closePorts()
		s.clusterPorts.close()
		s.service.EndWatches()
		s.tasks.Go(func() { s.rpc.Stop(ctx) })
		s.tasks.Go(func() { s.etcd.Stop(ctx) })
		if s.web.Shutdown(ctx) != nil {
			_ = s.web.Close() // its listener is closed already
		}
		s.tasks.Wait()
		if ctx.Err() == context.DeadlineExceeded {
			s.log.Warn("server.graceful-shutdown-timeout has passed, the remaining requests were canceled")
		}
		s.service.Close()
		s.scheduler.Close()
		s.log.Info("gateway stopped")
	})
}

// Close is like Shutdown, but does not wait for requests.
func (s *Server) Close() {
	ended, cancel := context.WithCancel(context.Background())
	cancel()
	s.Shutdown(ended)
}
