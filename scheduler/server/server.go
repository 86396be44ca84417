package server

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/hosts/survivor"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/probe"
	"github.com/flotillakv/flotilla/internal/rpc/portmux"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/election"
	"github.com/flotillakv/flotilla/scheduler/internal/access"
	"github.com/flotillakv/flotilla/scheduler/internal/catalog"
	"github.com/flotillakv/flotilla/scheduler/internal/console"
	"github.com/flotillakv/flotilla/scheduler/internal/inspector"
	"github.com/flotillakv/flotilla/scheduler/internal/keybrowser"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/locks"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/security/guard"
)

// Version is the version of PD that the scheduler reports.
const Version = "8.1.0"

// Options configure Start.
type Options struct {
	Config   Config
	Logger   *slog.Logger         // nil: silent
	LogLevel *slog.LevelVar       // of Logger; nil: it cannot be changed at run time
	Registry *prometheus.Registry // nil: a new one
	Env      env.Env              // nil: the real world
	Release  string               // of Flotilla, shown in the list of members

	// Places says where keys of Config were set: "file:line", "flag --name" or
	// "environment variable NAME". It may be nil.
	Places map[string]string

	// NoProcessMetrics leaves the metrics of the process to another role that runs in it.
	NoProcessMetrics bool

	// Recovery, if set, makes this member continue its cluster without the others.
	Recovery *survivor.Request

	// Demo, if set, lets the console kill and restart the stores of flotilla demo.
	Demo console.Stores

	Host Host
}

// Host replaces parts of the machine that a member runs on, for tests. The zero value is the real one.
type Host struct {
	// Listen opens the client port.
	Listen func(addr string) (net.Listener, error)

	// Dial connects to the stores.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// Clock is the host's date, which timestamps and garbage collection follow unless other hosts
	// disagree. The leader's lease and the liveness of stores follow Options.Env.
	Clock env.Env

	// NoSync keeps etcd from syncing its files, so that a power cut may damage them.
	NoSync bool

	wrap func(storage.KV) storage.KV // of the database
}

// Server is one running member.
type Server struct {
	config  Config
	places  map[string]string // as in Options
	release string
	demo    console.Stores // nil outside flotilla demo
	log     *slog.Logger
	level   *slog.LevelVar // of the log; nil: not known
	env     env.Env
	host    Host
	reg     *prometheus.Registry
	metrics *metrics
	started time.Time

	noProcessMetrics bool // as in Options

	dir    *member.Dir
	member *member.Member // etcd
	roster *member.Roster

	mux       *portmux.Mux
	status    *probe.Port
	web       *http.Server // on the clients' port
	clientURL string
	grpc      *grpc.Server
	dialing   credentials.TransportCredentials // of connections to stores and to the leader
	health    *healthState
	elector   atomic.Pointer[election.Elector]
	clusterID atomic.Uint64
	term      atomic.Pointer[term]
	locks     atomic.Pointer[locks.Ender] // of the last term
	followed  catalog.Follower
	streams   *streams

	peers     *peers
	forwarded atomic.Int64 // calls and requests in flight
	relayed   atomic.Int64 // forwarded streams
	auditor   *auditor
	access    *access.Port
	expiry    extpb.Certificates
	keys      *keybrowser.Browser
	browsing  atomic.Bool // console.browse-keys; false until the stored settings are known

	recovery *survivor.Request               // that this start carries out, or nil
	notice   atomic.Pointer[survivor.Notice] // nil until the member has joined

	foreignCluster atomic.Uint64 // the cluster id that logForeignStore logged last

	ready sync.Once
	led   chan struct{} // closed when this member has led once

	ctx     context.Context // ends when Close begins
	cancel  context.CancelFunc
	tasks   sync.WaitGroup
	calls   *activeCalls // unary calls
	failure sync.Once
	done    chan error
	closing sync.Once
	closed  error

	// probation outlasts a term, because a zone that keeps failing also keeps ending terms.
	probation placement.Probation
}

// Start starts a member. A member without a peer port leads when Start returns. Any other joins
// in the background, because it may have to wait for its peers.
func Start(ctx context.Context, o Options) (*Server, error) {
	if err := o.Config.Validate(); err != nil {
		return nil, err
	}

	recovery := o.Recovery
	if recovery != nil {
		c := &o.Config
		c.RecoverClusterID, c.Join, c.InitialCluster, c.InitialClusterState = recovery.Cluster, "", "", "new"
	}

	s := newServer(o)
	s.recovery = recovery
	if err := s.start(ctx); err != nil {
		_ = s.Close(ctx) // the first error is returned
		return nil, err
	}
	return s, nil
}

func newServer(o Options) *Server {
	s := &Server{
		config: o.Config, places: o.Places, release: o.Release, log: o.Logger, level: o.LogLevel, reg: o.Registry, env: o.Env, host: o.Host,
		demo: o.Demo, noProcessMetrics: o.NoProcessMetrics,
		health: newHealthState(), calls: newActiveCalls(), streams: newStreams(), led: make(chan struct{}), done: make(chan error, 1),
	}
	if s.log == nil {
		s.log = slog.New(slog.DiscardHandler)
	}
	s.log = s.log.With("member", s.config.Name)
	if s.reg == nil {
		s.reg = prometheus.NewRegistry()
	}
	if s.env == nil {
		s.env = env.Real()
	}
	if s.host.Clock == nil {
		s.host.Clock = s.env
	}
	if s.host.Listen == nil {
		s.host.Listen = func(addr string) (net.Listener, error) { return network.Listen(addr, s.log) }
	}
	s.started, s.auditor, s.expiry = s.env.Now(), s.newAuditor(), s.config.Security.Internal().ExpiresSoon()
	s.access = s.newAccessPort()
	s.metrics = newMetrics(s.reg, s.healthWithMembers, s.collector)
	s.reg.MustRegister(s.config.Security.Internal().Metrics(), s.watchersMetric(), inspector.Metrics(s.inspector), catalog.Metrics(s.keeper))
	s.reg.MustRegister(s.roleMetrics())
	s.ctx, s.cancel = context.WithCancel(context.Background())
	return s
}

func (s *Server) start(ctx context.Context) error {
	if err := s.listen(); err != nil {
		return err
	}
	var err error
	s.clientURL = s.config.AdvertiseClientURLs
	if s.clientURL == "" {
		u, err := url.Parse(s.config.ClientURLs)
		if err != nil {
			return err
		}
		s.clientURL = u.Scheme + "://" + s.Addr()
	}
	if s.dir, err = member.OpenDir(s.config.DataDir); err != nil {
		return err
	}
	if !feature.Keyspaces.In(feature.OfFormat(s.dir.Format())) && !s.config.NewCluster.Permissions {
		s.followed.AssumeEmpty()
	}
	if s.dialing, err = s.config.Security.Credentials(s.log); err != nil {
		return err
	}
	if s.peers, err = s.newPeers(); err != nil {
		return err
	}
	s.keys = &keybrowser.Browser{
		Endpoints: []string{s.clientURL, s.Addr()}, Security: &s.config.Security, DialOptions: s.host.dialOptions(),
		Enabled: s.browsing.Load,
	}
	s.newMember()
	s.grpc = s.newGRPC()
	s.web = s.newWeb()
	if err := s.serveStatus(); err != nil {
		return err
	}
	if err := s.member.Start(); err != nil {
		return exported(err)
	}
	s.task(s.serve)
	guard.WarnOfPlaintext(&s.config.Security, s.log, member.HostOf(s.config.ClientURLs), member.HostOf(s.config.PeerURLs), s.config.StatusAddr)
	s.task(func() { s.config.Security.Internal().Watch(s.ctx, s.config.certificateUse(), s.log) })
	if !s.config.single() {
		return nil
	}
	select {
	case <-s.led:
		return nil
	case err := <-s.done:
		return err
	case <-ctx.Done():
		return errors.Wrap(ctx.Err(), "start scheduler")
	}
}

// listen opens the client port. Connections wait until serve runs.
func (s *Server) listen() error {
	l, err := s.host.Listen(member.HostOf(s.config.ClientURLs))
	if err != nil {
		return errors.Wrap(err, "client-urls")
	}
	// gRPC clients offer only h2; a client that also offers HTTP/1.1 wants the HTTP API.
	secure, err := s.config.Security.Internal().OpenListener(l, s.log, nil, "http/1.1", "h2")
	if err != nil {
		_ = l.Close() // nothing was served
		return err
	}
	s.mux = portmux.New(secure)
	return nil
}

func (s *Server) task(f func()) {
	s.tasks.Add(1)
	go func() {
		defer s.tasks.Done()
		f()
	}()
}

func (s *Server) serve() {
	s.task(func() {
		if err := s.grpc.Serve(s.mux.RPC()); err != nil && s.ctx.Err() == nil {
			s.fail(errors.Wrap(err, "serve gRPC"))
		}
	})
	s.task(func() {
		if err := s.web.Serve(s.mux.Web()); err != nil && s.ctx.Err() == nil {
			s.fail(errors.Wrap(err, "serve HTTP"))
		}
	})
	if err := s.mux.Run(); s.ctx.Err() == nil {
		s.fail(errors.Wrap(err, "listen"))
	}
}

// fail reports the first failure that ends the member.
func (s *Server) fail(err error) {
	if s.ctx.Err() != nil {
		return // closing
	}
	s.failure.Do(func() { s.done <- exported(err) })
}

// Done yields the member's fatal error. The program must then call Close.
func (s *Server) Done() <-chan error { return s.done }

// Addr returns the address of the client port.
func (s *Server) Addr() string { return s.mux.Addr().String() }

// StatusAddr returns the address of the status port, empty if it is disabled.
func (s *Server) StatusAddr() string { return s.status.Addr() }

// ClusterID returns the id of the cluster, 0 until the member has joined.
func (s *Server) ClusterID() uint64 { return s.clusterID.Load() }

// Leading reports whether this member leads now.
func (s *Server) Leading() bool {
	t := s.term.Load()
	return t != nil && t.valid()
}

// AwaitLeading returns once this member has led.
func (s *Server) AwaitLeading(ctx context.Context) error {
	select {
	case <-s.led:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Server) window() time.Duration { return time.Duration(s.config.TSOSaveInterval) }

// Close hands the leadership over, waits for unary calls in flight until ctx ends, and stops everything.
func (s *Server) Close(ctx context.Context) error {
	s.closing.Do(func() { s.closed = s.close(ctx) })
	return s.closed
}

func (s *Server) close(ctx context.Context) (err error) {
	if s.Leading() {
		s.roster.HandOver(ctx)
	}
	s.cancel()
	s.health.server.Shutdown()
	err = s.calls.Close(ctx)
	if s.grpc != nil {
		s.grpc.Stop() // streams have no end of their own
	}
	if s.mux != nil {
		s.mux.Close()
	}
	if s.web != nil {
		_ = s.web.Close() // does not wait for HTTP requests
	}
	s.status.Close()
	s.tasks.Wait()
	if s.peers != nil {
		s.peers.close()
	}
	if s.member != nil {
		s.member.Close()
	}
	if s.dir != nil {
		s.dir.Close()
	}
	return err
}
