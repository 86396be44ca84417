package inspector

import (
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/health"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// term is a leader with three stores, on the clock of package synctest.
type term struct {
	*Inspector
	t           *testing.T
	inspections atomic.Int64
	cost        atomic.Int64                            // how long an inspection takes
	peer        atomic.Pointer[pdpb.GetMembersResponse] // what the member "b" answers
}

func startTerm(t *testing.T) *term {
	ctx, kv, log, began := t.Context(), storage.NewMemory(), slog.New(slog.DiscardHandler), time.Now().Add(-time.Hour)
	c, err := cluster.Load(ctx, cluster.Options{ID: 1, MaxReplicas: 3, KV: kv, Issued: func(uint64) bool { return true }, Env: env.Real(), Logger: log})
	require.NoError(t, err)
	first := &metapb.Region{Id: 10, RegionEpoch: &metapb.RegionEpoch{Version: 1, ConfVer: 1}}
	var store *metapb.Store
	for id := uint64(1); id <= 3; id++ {
		store = &metapb.Store{Id: id, Address: fmt.Sprintf("store-%d:1", id)}
		require.NoError(t, c.PutStore(ctx, store))
		first.Peers = append(first.Peers, &metapb.Peer{Id: 10 + id, StoreId: id})
	}
	require.NoError(t, c.Bootstrap(ctx, store, first))
	coord, err := coordinator.Open(ctx, coordinator.Options{Cluster: c, KV: kv, Config: settings.Default(), Env: env.Real(), Logger: log})
	require.NoError(t, err)
	collector, err := gc.Open(ctx, gc.Options{KV: kv, Env: env.Real(), Logger: log})
	require.NoError(t, err)

	x := &term{t: t}
	x.peer.Store(&pdpb.GetMembersResponse{Leader: &pdpb.Member{MemberId: 1}})
	x.Inspector = New(Options{
		Cluster: c, Coordinator: coord, GC: collector, Self: 1, Env: env.Real(),
		TimestampsAhead: func() time.Duration { return 0 },
		Vitals:          func(now time.Time) extpb.Vitals { return extpb.VitalsAt(now, nil) }, Unsecured: func() []uint64 { return nil },
		Backups: func(now time.Time) health.Backups { return health.Backups{Whole: &health.Backup{Time: now}} },
		Health: func(*settings.Settings) *health.Report {
			x.inspections.Add(1)
			_ = env.Real().Sleep(ctx, time.Duration(x.cost.Load()))
			v := c.View()
			return health.Judge(health.State{Now: v.Now, Began: began, Bootstrapped: true, Replicas: 3, Stores: v.Stores, Regions: v.Regions()})
		},
		Members: func() []member.Info {
			return []member.Info{{ID: 1, Name: "a"}, {ID: 2, Name: "b", ClientURLs: []string{"b"}}, {ID: 3, Name: "joining", Learner: true}}
		},
		Ask: func(context.Context, string) *pdpb.GetMembersResponse { return x.peer.Load() },
	})
	go x.Run(ctx)
	return x
}

// pass lets some seconds pass, in which the stores send heartbeats.
func (x *term) pass(seconds int) {
	for range seconds {
		for _, s := range x.o.Cluster.Stores() {
			if s.Silent.IsZero() {
				_, err := x.o.Cluster.StoreHeartbeat(&pdpb.StoreStats{StoreId: s.Meta.Id})
				require.NoError(x.t, err)
			}
		}
		require.NoError(x.t, env.Real().Sleep(x.t.Context(), time.Second))
	}
	synctest.Wait()
}

func (x *term) find(code string) (found []admin.Finding) {
	for _, f := range x.Findings(x.t.Context()).Findings {
		if f.Code == code {
			found = append(found, f)
		}
	}
	return found
}

func TestTheLoopIsCheapAndStillNoticesAFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startTerm(t)
		x.cost.Store(int64(100 * time.Millisecond)) // very many regions
		x.pass(305)
		require.InDelta(t, 300/maxPause.Seconds(), x.inspections.Load(), 1)

		x.o.Cluster.SetAnswering(2, false)
		failed := time.Now()
		x.cost.Store(0)
		x.pass(60)
		down := x.find("store-down")
		require.Len(t, down, 1)
		require.WithinDuration(t, failed, down[0].Since, tick)
		require.Equal(t, admin.Survival{Of: "store"}, x.Findings(t.Context()).Survives[0])
	})
}

func TestTheMembersAreProbed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		x := startTerm(t)
		x.pass(30)
		require.Empty(t, x.find("scheduler-down"), "a member that is joining does not count")
		require.Empty(t, x.find("clocks-differ"), "a member of an earlier release sends no clock")

		list := &pdpb.GetMembersResponse{Leader: &pdpb.Member{MemberId: 1}}
		extpb.GetMembersResponse(list).AddVitals(extpb.Vitals{Clock: time.Now().Add(time.Hour), Certificate: time.Now().Add(time.Hour)})
		x.peer.Store(list)
		x.pass(30)
		for _, code := range []string{"clocks-differ", "certificate-expiring"} {
			require.Len(t, x.find(code), 1, code)
			require.Equal(t, admin.Subject{Kind: "scheduler", ID: "b"}, x.find(code)[0].Subject)
		}

		x.peer.Store(nil)
		x.pass(6)
		require.Len(t, x.find("scheduler-down"), 1)
	})
}
