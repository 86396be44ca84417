package server

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/rpc/backoff"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// Heartbeats are too rare to show that a store has just died, so the leader probes every store with
// gRPC's health check, which stores of all releases serve.
const (
	probeEvery = 500 * time.Millisecond

	// silentPause follows a failed probe. An earlier heartbeat would not end the store's silence,
	// because it might have been sent before that probe.
	silentPause = time.Second

	// maxProbePause limits the pause between the probes of a store that the scheduler cannot reach.
	maxProbePause = 8 * time.Second

	// foundWithin is how long running stores take to find a new leader and send it a heartbeat.
	foundWithin = 3 * time.Second
)

// probeWaits are the time-outs of the calls of one probe. The first is long, for a busy store. The
// second call covers a broken connection, and a time-out that was the scheduler's own pause.
var probeWaits = []time.Duration{2500 * time.Millisecond, time.Second}

// prober probes the stores during one term, and records the results in the model.
//
// A store that the scheduler has never reached does not count as silent, because a firewall may be
// the cause. Probes start no repair: that depends on heartbeats alone.
type prober struct {
	cluster *cluster.Cluster
	conns   *storeconn.Pool
	streams *streams
	waits   []time.Duration // probeWaits, except in tests
	env     env.Env
	log     *slog.Logger

	reaches atomic.Bool // a store has answered
}

// probeStores probes the stores of c, and records in c which of them answer, until ctx ends.
func probeStores(ctx context.Context, c *cluster.Cluster, streams *streams, options []grpc.DialOption, e env.Env, log *slog.Logger) {
	// The probes have their own connections, so that they never wait behind a large response.
	conns := storeconn.New(storeconn.Options{Dial: append(options, storeconn.ForChecks)})
	defer conns.Close()

	p := &prober{cluster: c, conns: conns, streams: streams, waits: probeWaits, env: e, log: log}
	p.run(ctx)
}

// run follows each store from its first heartbeat until it is removed, or ctx ends. A store may have
// died together with the previous leader: if others answer, it is followed without a heartbeat.
func (p *prober) run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	began, followed := p.env.Now(), make(map[uint64]bool)
	for env.AwaitTick(ctx, p.env, probeEvery/5) == nil {
		late := p.reaches.Load() && p.env.Now().Sub(began) > foundWithin
		for _, s := range p.cluster.Stores() {
			missing := late && s.Stats == nil && s.Registered() && !s.Seen.After(began)
			if id := s.Meta.Id; !followed[id] && (s.Stats != nil || missing) {
				followed[id] = true
				tasks.Go(func() { p.follow(ctx, id, missing) })
			}
		}
	}
}

// follow probes one store. A failure counts only if an answer is expected, normally because the last
// probe had one. A firewall or a certificate may keep the scheduler from reaching a store that works,
// and then its heartbeats decide.
func (p *prober) follow(ctx context.Context, id uint64, expected bool) {
	defer p.conns.Retain(func(store uint64, _ string) bool { return store != id })

	for pause := time.Duration(0); p.env.Sleep(ctx, pause) == nil; {
		s, err := p.cluster.Store(id)
		if err != nil || s.Removed() {
			return
		}
		if s.Health(p.env.Now()) != cluster.Up {
			expected, pause = false, probeEvery // its next heartbeat shows that it is back
			continue
		}
		if !s.Silent.IsZero() {
			p.requestHeartbeat(id)
		}

		err = p.probe(ctx, id, s.Meta.Address)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil:
			p.cluster.SetAnswering(id, true)
			p.reaches.Store(true)
			pause = env.UntilTick(p.env, probeEvery)
		case expected:
			p.cluster.SetAnswering(id, false)
			pause = silentPause
			if !s.Stats.GetIsStopping() && !s.Leaving() {
				p.log.Warn("store does not answer", "store", id, "address", s.Meta.Address, "err", err)
			}
		case s.Silent.IsZero():
			pause = backoff.Double(pause, probeEvery, maxProbePause)
		}
		p.cluster.SetFailsProbes(id, err != nil)
		expected = err == nil
	}
}

// requestHeartbeat asks a silent store for a heartbeat, over the stream that the store has opened. If
// only the scheduler's connections fail, the store then need not count as down until its next one.
func (p *prober) requestHeartbeat(id uint64) {
	request := &pdpb.RegionHeartbeatResponse{TargetPeer: &metapb.Peer{StoreId: id}}
	extpb.RegionHeartbeatResponse(request).AddHeartbeatWanted(true)
	p.streams.send(request)
}

// probe returns an error if the store does not answer.
func (p *prober) probe(ctx context.Context, id uint64, addr string) (err error) {
	conn, err := p.conns.AcquireAt(id, addr)
	if err != nil {
		return err
	}
	defer func() { conn.Release(err != nil) }()

	for _, wait := range p.waits {
		call, cancel := env.WithTimeout(ctx, p.env, wait)
		_, err = healthpb.NewHealthClient(conn).Check(call, new(healthpb.HealthCheckRequest))
		cancel()
		if c := status.Code(err); c != codes.Unavailable && c != codes.DeadlineExceeded && c != codes.Canceled {
			return nil // a rejection is an answer, too
		}
	}
	return err
}
