package gateway

import (
	"log/slog"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/testcluster"
)

// linkedTo returns a gateway that knows the stores, and checks its links only when the test does.
func linkedTo(t *testing.T, c *testcluster.Cluster) *Server {
	s := &Server{log: slog.New(slog.DiscardHandler)}
	require.NoError(t, s.connect(&Options{Schedulers: []string{c.Endpoint()}, TLS: new(security.TLS)}))
	t.Cleanup(func() {
		s.links.conns.Close()
		s.service.Close()
	})
	require.NoError(t, s.links.listStores(t.Context()))
	return s
}

func TestRawKeysKeepAGatewayReadyOnlyIfNobodyReachesTheScheduler(t *testing.T) {
	c, ctx := testcluster.Start(t, testcluster.Stores(1)), t.Context()
	s := linkedTo(t, c)

	s.scheduler.Close() // the gateway alone is cut off
	wait.Until(t, "the store says that it reaches the scheduler", func() bool {
		r := s.links.check(ctx, true)
		return r.schedulerErr != nil && len(r.silent) == 0 && !r.servesRaw
	})

	c.Kill(testcluster.Scheduler)
	wait.Until(t, "the store has lost the scheduler too", func() bool { return s.links.check(ctx, true).servesRaw })
	require.False(t, s.links.check(ctx, false).servesRaw)
}

// A host that is cut off still has its own store, which lacks the scheduler too.
func TestOneStoreOfThreeDoesNotShowThatNobodyReachesTheScheduler(t *testing.T) {
	c, ctx := testcluster.Start(t, testcluster.Stores(3)), t.Context()
	s := linkedTo(t, c)
	stores := slices.Sorted(maps.Keys(s.links.addrs))

	c.Kill(testcluster.Scheduler)
	wait.Until(t, "all stores have lost the scheduler", func() bool { return s.links.storesLackSchedulerToo(ctx, nil) })

	require.True(t, s.links.storesLackSchedulerToo(ctx, stores[:1]))
	require.False(t, s.links.storesLackSchedulerToo(ctx, stores[:2]))

	listed := func(state string) round {
		r := round{silent: stores[:2], stores: new(admin.Stores)}
		for _, id := range stores {
			r.stores.Stores = append(r.stores.Stores, &admin.Store{Store: admin.StoreMeta{ID: id, StateName: state}})
		}
		return r
	}
	require.Zero(t, countDead(listed("Up")))
	s.links.dead = countDead(listed("Down"))
	require.True(t, s.links.storesLackSchedulerToo(ctx, stores[:2]), "stores that were dead before do not count")
}
