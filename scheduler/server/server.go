package server

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/flotillakv/flotilla/complaint"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/probe"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/election"
	"github.com/flotillakv/flotilla/scheduler/storage"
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

	Host Host
}

// Host replaces parts of the machine that a member runs on, for tests. The zero value is the real one.
type Host struct {
	// Listen opens the client port.
	Listen func(addr string) (net.Listener, error)

	// Dial connects to the stores.
	Dial func(ctx context.Context, addr string) (net.Conn, error)

	// Clock is the time that timestamps and garbage collection follow. The leader's lease and the
	// liveness of stores follow Options.Env.
	Clock env.Env

	// NoSync keeps etcd from syncing its files, so that a power cut may damage them.
	NoSync bool
}

// Server is one running member.
type Server struct {
	config  Config
	log     *slog.Logger
	level   *slog.LevelVar // of the log; nil: not known
	env     env.Env
	host    Host
	reg     *prometheus.Registry
	metrics *metrics
	started time.Time

	dir       *dataDir
	mux       *portMux
	status    *probe.Port
	web       *http.Server // on the clients' port
	clientURL string
	grpc      *grpc.Server
	dialing   credentials.TransportCredentials // of connections to stores and to the leader
	health    *healthState
	etcd      atomic.Pointer[etcdMember]
	kv        storage.KV
	elector   atomic.Pointer[election.Elector]
	clusterID atomic.Uint64
	term      atomic.Pointer[term]
	streams   *streams

	foreignCluster atomic.Uint64 // the cluster id that logForeignStore logged last

	ready sync.Once
	led   chan struct{} // closed when this member has led once

	ctx     context.Context // ends when Close begins
	cancel  context.CancelFunc
	tasks   sync.WaitGroup
	calls   *gate // unary calls
	failure sync.Once
	done    chan error
	closing sync.Once
	closed  error
}

// Start starts a member. A member without a peer port leads when Start returns. Any other joins
// in the background, because it may have to wait for its peers.
func Start(ctx context.Context, o Options) (*Server, error) {
	if err := o.Config.Validate(); err != nil {
		return nil, err
	}
	s := newServer(o)
	if err := s.start(ctx); err != nil {
		_ = s.Close(ctx) // the first error is returned
		return nil, err
	}
	return s, nil
}

func newServer(o Options) *Server {
	s := &Server{
		config: o.Config, log: o.Logger, level: o.LogLevel, reg: o.Registry, env: o.Env, host: o.Host,
		health: newHealthState(), calls: newGate(), streams: newStreams(), led: make(chan struct{}), done: make(chan error, 1),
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
	s.started = s.env.Now()
	s.metrics = newMetrics(s.reg, s.Health, s.collector)
	s.reg.MustRegister(s.config.Security.Metrics())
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
	if s.dir, err = openDataDir(s.config.DataDir); err != nil {
		return err
	}
	if s.dialing, err = s.config.Security.Credentials(s.log); err != nil {
		return err
	}
	if s.grpc, err = s.newGRPC(); err != nil {
		return err
	}
	s.web = s.newWeb()
	if err := s.serveStatus(); err != nil {
		return err
	}
	if err := s.dir.removeUnusedEtcd(); err != nil {
		return err
	}
	member, err := startEtcd(&s.config, s.dir, s.clientURL, s.host.NoSync, s.log)
	if err != nil {
		return err
	}
	s.kv = storage.NewEtcd(member.client)
	s.etcd.Store(member)
	s.task(s.serve)
	s.task(func() { s.config.Security.Watch(s.ctx, s.config.certificateUse(), s.log) })
	s.task(s.watchEtcd)
	s.task(s.watchQuota)
	s.task(s.run)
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
	l, err := s.host.Listen(hostOf(s.config.ClientURLs))
	if err != nil {
		return errors.Wrap(err, "client-urls")
	}
	// gRPC clients offer only h2; a client that also offers HTTP/1.1 wants the HTTP API.
	secure, err := s.config.Security.Listener(l, s.log, "http/1.1", "h2")
	if err != nil {
		_ = l.Close() // nothing was served
		return err
	}
	s.mux = newPortMux(secure)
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
		if err := s.grpc.Serve(s.mux.rpc); err != nil && s.ctx.Err() == nil {
			s.fail(errors.Wrap(err, "serve gRPC"))
		}
	})
	s.task(func() {
		if err := s.web.Serve(s.mux.web); err != nil && s.ctx.Err() == nil {
			s.fail(errors.Wrap(err, "serve HTTP"))
		}
	})
	if err := s.mux.run(); s.ctx.Err() == nil {
		s.fail(errors.Wrap(err, "listen"))
	}
}

// watchEtcd ends the member when etcd ends inside it.
func (s *Server) watchEtcd() {
	m := s.etcd.Load()
	select {
	case err := <-m.Err():
		s.fail(errors.Wrap(err, "etcd failed"))
	case <-m.Server.StopNotify():
		s.fail(errors.New("etcd stopped by itself"))
	case <-s.ctx.Done():
	}
}

// run joins the cluster and campaigns until the server closes.
func (s *Server) run() {
	m := s.etcd.Load()
	if err := m.awaitReady(s.ctx); err != nil {
		s.fail(err)
		return
	}
	if err := s.dir.markJoined(); err != nil {
		s.fail(err)
		return
	}
	id, err := s.joinCluster()
	if err != nil {
		s.fail(err)
		return
	}
	self := &pdpb.Member{Name: s.config.Name, MemberId: uint64(m.Server.MemberID()), ClientUrls: []string{s.clientURL}}
	value, err := self.Marshal()
	if err != nil {
		s.fail(err)
		return
	}
	elector := election.New(election.Options{
		KV: s.kv, Value: value, Lease: s.config.leaseTime(), Env: s.env, Logger: s.log,
		Own: func(value []byte) bool {
			m, err := decodeMember(value)
			return err == nil && m.MemberId == self.MemberId
		},
	})
	s.elector.Store(elector)
	s.clusterID.Store(id)
	s.log.Info("scheduler joined its cluster", "cluster", id, "clients", s.clientURL)
	s.task(func() { s.follow(storage.KindPath, s.noteKind) })
	s.task(func() { s.follow(storage.LevelPath, s.noteLevel) })
	elector.Run(s.ctx, s.lead)
}

// joinCluster reads the cluster's identity, or makes it.
func (s *Server) joinCluster() (uint64, error) {
	for {
		item, err := s.kv.Get(s.ctx, storage.ClusterIDPath)
		if err != nil {
			return 0, err
		}
		if item != nil {
			id, err := storage.DecodeNumber(item)
			if err == nil && id == 0 {
				err = &storage.Corrupt{Key: item.Key, What: "is 0"}
			}
			if wanted := s.config.RecoverClusterID; err == nil && wanted != 0 && wanted != id {
				err = &complaint.Bad{Of: "scheduler", Key: "recover-cluster-id", Why: fmt.Sprintf("the data directory is of cluster %d already: give an empty one", id)}
			}
			return id, err
		}
		// Seconds in the high half and random bits in the low one, as in PD: ids of successive clusters
		// are far apart, and positive as signed integers.
		id := uint64(s.env.Now().Unix())&(1<<31-1)<<32 | uint64(s.env.Rand().Uint32()) | 1
		var past []storage.Op
		if s.config.RecoverClusterID != 0 {
			id, past = s.config.RecoverClusterID, recoveredPast(s.env.Now())
		}
		_, err = s.kv.Commit(s.ctx, storage.Txn{
			If:   []storage.Cond{{Key: storage.ClusterIDPath}},
			Then: append(past, storage.Put(storage.ClusterIDPath, storage.EncodeNumber(id))),
		})
		if err != nil && !errors.Is(err, storage.ErrConflict) {
			return 0, err
		}
	}
}

// recoveredPast returns the initial state for a cluster whose scheduler was lost.
//
// The last allocated id is unknown. But ids count from 1, and a cluster allocates fewer than one
// per millisecond, so the time exceeds them all, even after an earlier recovery.
func recoveredPast(now time.Time) []storage.Op {
	const clocksDiffer = 10 * time.Second // and timestamps were made durable ahead of the clock
	return []storage.Op{
		storage.Put(storage.BootstrapPath, storage.EncodeNumber(cluster.FirstRegionLost)),
		storage.Put(storage.KindPath, []byte(kind.Undecided)), // the first store that registers knows it
		storage.Put(storage.IDPath, storage.EncodeNumber(uint64(now.UnixMilli()))),
		storage.Put(storage.TimestampPath, storage.EncodeNumber(uint64(now.Add(clocksDiffer).UnixMilli()))),
	}
}

// fail reports the first failure that ends the member.
func (s *Server) fail(err error) {
	if s.ctx.Err() != nil {
		return // closing
	}
	s.failure.Do(func() { s.done <- err })
}

// Done yields the member's fatal error. The program must then call Close.
func (s *Server) Done() <-chan error { return s.done }

// Addr returns the address of the client port.
func (s *Server) Addr() string { return s.mux.inner.Addr().String() }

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

// Close resigns the leadership, waits for unary calls in flight until ctx ends, and stops everything.
func (s *Server) Close(ctx context.Context) error {
	s.closing.Do(func() { s.closed = s.close(ctx) })
	return s.closed
}

func (s *Server) close(ctx context.Context) (err error) {
	s.health.serve(false)
	s.cancel()
	err = s.calls.close(ctx)
	if s.grpc != nil {
		s.grpc.Stop() // streams have no end of their own
	}
	if s.mux != nil {
		s.mux.close()
	}
	if s.web != nil {
		_ = s.web.Close() // does not wait for HTTP requests
	}
	s.status.Close()
	s.tasks.Wait()
	if m := s.etcd.Load(); m != nil {
		m.close()
	}
	if s.dir != nil {
		s.dir.Close()
	}
	return err
}
