package server

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// slowStore answers only the probes that wait for more than ten seconds.
type slowStore struct {
	healthpb.UnimplementedHealthServer
}

func (slowStore) Check(ctx context.Context, _ *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	if deadline, _ := ctx.Deadline(); time.Until(deadline) < 10*time.Second {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return new(healthpb.HealthCheckResponse), nil
}

func serveSlowStore(t *testing.T) (*grpc.Server, string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	g := grpc.NewServer()
	healthpb.RegisterHealthServer(g, slowStore{})
	go func() { _ = g.Serve(l) }()
	t.Cleanup(g.Stop)
	return g, l.Addr().String()
}

func probeConns(t *testing.T, options ...grpc.DialOption) *storeconn.Pool {
	options = append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))
	conns := storeconn.New(storeconn.Options{Dial: options})
	t.Cleanup(conns.Close)
	return conns
}

func TestAProbeFailsOnlyAfterTwoCalls(t *testing.T) {
	_, addr := serveSlowStore(t)
	p := &prober{env: env.Real(), conns: probeConns(t)}
	p.waits = []time.Duration{time.Millisecond, time.Minute}
	require.NoError(t, p.probe(t.Context(), 1, addr), "a busy store")
	p.waits = []time.Duration{time.Millisecond, time.Millisecond}
	require.Error(t, p.probe(t.Context(), 1, addr), "a paused store")
	require.Less(t, probeEvery+probeWaits[0]+probeWaits[1], 5*time.Second, "the manual promises this")
}

// hurried is a world in which pauses take a hundredth of their time, and only they move the clock.
type hurried struct {
	env.Env
	slept atomic.Int64
}

func (h *hurried) Now() time.Time { return time.Unix(1_700_000_000, h.slept.Load()) }

func (h *hurried) Sleep(ctx context.Context, d time.Duration) error { return h.Env.Sleep(ctx, d/100) }

func TestWhichStoresCountAsSilent(t *testing.T) {
	const dies, walledOff, diedBefore = 1, 2, 3
	store, addr := serveSlowStore(t)
	world := &hurried{Env: env.Real()}
	options := cluster.Options{ID: 7, MaxReplicas: 3, KV: storage.NewMemory(), Issued: func(uint64) bool { return true }, Env: world}
	model, err := cluster.Load(t.Context(), options)
	require.NoError(t, err)
	first := &metapb.Region{Id: 9, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}}
	stores := []*metapb.Store{{Id: dies, Address: "dies"}, {Id: walledOff, Address: "walled-off"}, {Id: diedBefore, Address: "died-before"}}
	for _, s := range stores {
		require.NoError(t, model.PutStore(t.Context(), s))
		first.Peers = append(first.Peers, &metapb.Peer{Id: 10 + s.Id, StoreId: s.Id})
	}
	require.NoError(t, model.Bootstrap(t.Context(), stores[0], first))
	for _, id := range []uint64{dies, walledOff} {
		_, err := model.StoreHeartbeat(&pdpb.StoreStats{StoreId: id})
		require.NoError(t, err)
	}

	var refused atomic.Int64
	var dead atomic.Bool
	dial := func(ctx context.Context, to string) (net.Conn, error) {
		if to == "dies" && !dead.Load() {
			return new(net.Dialer).DialContext(ctx, "tcp", addr)
		}
		if to == "walled-off" {
			refused.Add(1)
		}
		return nil, errors.New("refused")
	}
	p := &prober{
		cluster: model, env: world, log: slog.New(slog.DiscardHandler), waits: []time.Duration{time.Minute, time.Minute},
		conns: probeConns(t, grpc.WithContextDialer(dial)), streams: newStreams(),
	}
	commands := make(chan *pdpb.RegionHeartbeatResponse, 1)
	p.streams.bind(dies, commands)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { p.run(ctx) })
	await := func(is func() bool) { t.Helper(); wait.Until(t, "the store has the expected state", is) }
	answers := func(id uint64) bool { return model.View().Store(id).Answers(world.Now()) }

	await(func() bool { return p.reaches.Load() && refused.Load() > 3 })
	require.True(t, answers(dies))
	require.True(t, answers(diedBefore), "it may still be looking for the new leader")
	world.slept.Add(int64(foundWithin + time.Second))
	await(func() bool { return !answers(diedBefore) })

	dead.Store(true)
	store.Stop()
	await(func() bool { return !answers(dies) })
	require.True(t, answers(walledOff), "it has never answered a probe, so its heartbeats decide")
	require.True(t, model.View().Store(walledOff).FailsProbes)

	await(func() bool { return len(commands) > 0 })
	require.True(t, extpb.RegionHeartbeatResponse(<-commands).HeartbeatWanted(), "perhaps only the link is broken")
}
