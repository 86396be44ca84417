package host

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/proto/refusal"
	"github.com/flotillakv/flotilla/raftstore/peer"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// host is the process around one store. It is the store's machine.Scheduler, and the
// backend.Backend of Flotilla's server.
type host struct {
	options
	solution Solution
	started  time.Time
	id       identity

	loop       *loop
	disk       disk
	engine     *diskEngine
	client     *client.Client // of the scheduler
	heartbeats *client.HeartbeatStream
	kind       atomic.Value // the cluster's kind.Kind, once it is known

	// Only the loop uses these.
	logs       *diskLogs
	nodes      map[uint64]peer.Raft       // by peer
	rejections map[uint64]refusal.Refusal // by region, for its next heartbeat
	unanswered int                        // commands
}

// serve runs a store until it fails. It has no graceful stop: a store must survive a crash at any
// moment, so a signal simply ends the process.
func serve(s Solution, o options) error {
	ctx, fail := context.WithCancelCause(context.Background())
	defer fail(nil)
	h := &host{
		options: o, solution: s, started: time.Now(), loop: newLoop(ctx),
		nodes: map[uint64]peer.Raft{}, rejections: map[uint64]refusal.Refusal{},
	}
	requests, err := net.Listen("tcp", o.addr)
	if err != nil {
		return err
	}
	pages, err := net.Listen("tcp", o.statusAddr)
	if err != nil {
		return err
	}
	h.addr, h.statusAddr = requests.Addr().String(), pages.Addr().String()
	if err := h.openDisks(); err != nil {
		return err
	}
	slog.Info("connecting to the scheduler", "addr", o.scheduler)
	if h.client, err = client.New(ctx, strings.Split(o.scheduler, ","), client.Options{ClusterID: h.id.Cluster, Timeout: schedulerTimeout}); err != nil {
		return err
	}
	if err := h.join(ctx); err != nil {
		return err
	}
	h.heartbeats = h.client.Heartbeats(ctx, h.onOrder)
	links, metrics := h.newNetwork(), prometheus.NewRegistry()
	service, err := h.newServer(links, metrics)
	if err != nil {
		return err
	}
	store := s.Open(machine.Machine{
		StoreID: h.id.Store, Config: o.config(), Engine: h.engine, Logs: h.logs, Network: links, Scheduler: h, NewRaft: h.newRaft,
	})

	status := server.NewStatus(server.StatusOptions{Gatherer: metrics, Status: h.status, Logger: slog.Default()})
	go func() { fail(http.Serve(pages, status)) }()
	go func() { fail(service.Serve(requests)) }()
	go func() { fail(h.reportStore(ctx)) }()
	fmt.Printf("store %d serves at %s, and its status is at http://%s/status\n", h.id.Store, h.addr, h.statusAddr)
	h.loop.run(store, o.tick)
	return context.Cause(ctx)
}

// schedulerTimeout is how long a starting store waits for an answer of the scheduler.
const schedulerTimeout = 2 * time.Minute

func (h *host) openDisks() (err error) {
	if h.disk, err = openDisk(h.dir, h.noSync); err != nil {
		return err
	}
	if h.engine, err = openEngine(h.disk); err != nil {
		return err
	}
	if h.logs, err = openLogs(h.disk); err != nil {
		return err
	}
	return load(h.disk, identityBucket, func(_ []byte, id identity) { h.id = id })
}

// newServer returns Flotilla's implementation of TiKV's service, on top of the store.
func (h *host) newServer(links *network, metrics prometheus.Registerer) (*grpc.Server, error) {
	s := server.New(server.Options{
		StoreID: h.id.Store, ClusterID: h.id.Cluster, Incarnation: uint64(h.started.UnixNano()),
		Backend: h, Txn: h.newExecutor(), Admit: h.checkKind, Raft: links, Snapshots: links, Logger: slog.Default(), Metrics: metrics,
		Split: func(context.Context, region.Ref, [][]byte, bool) ([]*metapb.Region, error) {
			return nil, unsupported("splits that do not come from the scheduler")
		},
	})
	grpcOptions, err := s.GRPCOptions(nil, slog.Default())
	if err != nil {
		return nil, err
	}
	service := grpc.NewServer(append(grpcOptions, grpc.ChainUnaryInterceptor(rejectInspection))...)
	s.Register(service)
	return service, nil
}
