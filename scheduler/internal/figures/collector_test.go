package figures

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/figurespb"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/internal/heat"
	"github.com/flotillakv/flotilla/scheduler/internal/storecall"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// rig is a running collector with two stores, each of which serves 100 requests a second. It runs on
// the clock of a synctest bubble, which starts at the beginning of a step.
type rig struct {
	*Collector
	ctx   context.Context
	calls atomic.Int64 // of store 1
	hangs atomic.Bool  // store 2
}

func (r *rig) pass(d time.Duration) {
	_ = env.Real().Sleep(r.ctx, d)
	synctest.Wait()
}

func startRig(t *testing.T) *rig {
	r, began := &rig{ctx: t.Context()}, time.Now()
	listener, server := bufconn.Listen(1<<16), grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		req := new(figurespb.Request)
		if err := stream.RecvMsg(req); err != nil {
			return err
		}
		if req.StoreId == 1 {
			r.calls.Add(1)
		} else if r.hangs.Load() {
			<-stream.Context().Done()
			return stream.Context().Err()
		}
		store := fakeStore{model: &cluster.Store{Meta: &metapb.Store{Id: req.StoreId}}, rate: 100, uptime: time.Since(began)}
		return stream.SendMsg(store.result().Value)
	}))
	model, err := cluster.Load(r.ctx, cluster.Options{ID: 7, MaxReplicas: 1, KV: storage.NewMemory(), Issued: func(uint64) bool { return true }, Env: env.Real()})
	require.NoError(t, err)
	first := &metapb.Store{Id: 1, Address: "one", Labels: []*metapb.StoreLabel{{Key: "zone", Value: "a"}}}
	require.NoError(t, model.Bootstrap(r.ctx, first, &metapb.Region{
		Id: 1, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}, Peers: []*metapb.Peer{{Id: 3, StoreId: 1}},
	}))
	require.NoError(t, model.PutStore(r.ctx, &metapb.Store{Id: 2, Address: "two"}))
	pool := storecall.New(r.ctx, storecall.Options{Stores: model.Stores, Env: env.Real(), Dial: []grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }),
	}})
	r.Collector = New(model, pool, func() *settings.Settings { return new(settings.Settings) }, env.Real())
	var tasks sync.WaitGroup
	tasks.Go(func() { _ = server.Serve(listener) })
	tasks.Go(func() { r.Run(r.ctx) })
	t.Cleanup(func() {
		server.Stop()
		tasks.Wait()
	})
	return r
}

func TestHistoryIsKeptWithoutWatchers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := startRig(t), time.Now()
		r.pass(3*step + time.Second)
		require.EqualValues(t, 4, r.calls.Load())
		h := r.History(0)
		require.Equal(t, []*float64{nil, new(200.0), new(200.0), new(200.0)}, h.Requests[steps-4:])
		require.Equal(t, began.Unix(), h.Start+int64(steps-3)*h.Step)
		require.Equal(t, new(100.0), r.History(2).Requests[steps-1])

		shown := r.Heat(heat.Query{Measures: []heat.Measure{heat.Reads}}, time.Minute)
		require.Equal(t, [][]float64{nil, nil, nil, {100}, {100}, {100}}, shown.Columns)
		require.Equal(t, began.Unix(), shown.Start+3*shown.Step)
	})
}

func TestWatchersShareOneCallASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t)
		r.pass(1500 * time.Millisecond)
		f := r.Figures(r.ctx)
		require.EqualValues(t, 200, f.Total.Requests, "the first call shows the load")
		require.Zero(t, *f.Stores[0].AgeSeconds)
		require.Equal(t, map[string]string{"zone": "a"}, f.Stores[0].Labels)

		r.calls.Store(0)
		for range 50 {
			r.pass(100 * time.Millisecond)
			r.Figures(r.ctx)
		}
		require.EqualValues(t, 5, r.calls.Load())

		r.pass(watchedFor + watchEvery)
		r.calls.Store(0)
		r.pass(3 * step)
		require.EqualValues(t, 3, r.calls.Load(), "the watchers have left")
		require.Zero(t, *r.Figures(r.ctx).Stores[0].AgeSeconds, "one has come back")
	})
}

func TestAStoreThatHangsDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := startRig(t)
		r.pass(step + time.Second)
		r.hangs.Store(true)
		began := time.Now()
		require.EqualValues(t, 0.1, *r.Figures(r.ctx).Stores[0].AgeSeconds)
		require.Equal(t, firstWait, time.Since(began))

		r.pass(3 * time.Second)
		began = time.Now()
		f := r.Figures(r.ctx)
		require.Zero(t, time.Since(began))
		require.EqualValues(t, 100, f.Total.Requests)
		require.EqualValues(t, 0.1, *f.Stores[0].AgeSeconds)
		require.EqualValues(t, 4.1, *f.Stores[1].AgeSeconds)
		require.Equal(t, "the store did not respond in time", f.Stores[1].Note)
	})
}
