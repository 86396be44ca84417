//lint:file-ignore SA1019 the deprecated calls are what many clients use

package server_test

import (
	"context"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/gcpb"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// skewed is a wall clock that is wrong, and can be set.
type skewed struct {
	env.Env
	by atomic.Int64
}

func skew(by time.Duration) *skewed {
	c := &skewed{Env: env.Real()}
	c.by.Store(int64(by))
	return c
}

func (c *skewed) Now() time.Time { return time.Now().Round(0).Add(time.Duration(c.by.Load())) }

// steady returns three configurations whose leader stays on a slow machine.
func steady(t *testing.T) []server.Config {
	cs := three(t)
	for i := range cs {
		cs[i].Lease, cs[i].ElectionInterval = 60, quantity.Duration(30*time.Second)
	}
	cs[2].ElectionInterval = quantity.Duration(3 * time.Second) // it wins the first election
	return cs
}

// elect makes the first member lead, and waits until all members know that.
func elect(t *testing.T, servers []*server.Server) {
	t.Helper()
	wait.Until(t, "a member leads", func() bool { return slices.ContainsFunc(servers, (*server.Server).Leading) })
	lead(t, servers[0], "s0")
	for _, s := range servers {
		pd := pdpb.NewPDClient(dial(t, s.Addr()))
		wait.Passes(t, func(c *assert.CollectT) {
			members, err := pd.GetMembers(t.Context(), &pdpb.GetMembersRequest{})
			require.NoError(c, err)
			require.Equal(c, "s0", members.GetLeader().GetName())
		})
	}
}

func lead(t *testing.T, s *server.Server, name string) {
	t.Helper()
	api := apiOf(t, s)
	wait.Passes(t, func(c *assert.CollectT) {
		_, err := api.TransferLeader(t.Context(), name)
		require.NoError(c, err)
		require.True(c, s.Leading())
	})
}

func TestLeadersChangeAndNothingGoesBack(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	cs, clocks := steady(t), []*skewed{skew(time.Hour), skew(0), skew(-time.Hour)}
	var servers []*server.Server
	for i, c := range cs {
		servers = append(servers, startOn(t, c, server.Host{Clock: clocks[i]}))
	}
	defer func() { stopAll(servers...) }()
	elect(t, servers)
	first := rigOf(t, servers[0])
	first.split(t, first.bootstrap(t), "g", "p")
	c, err := client.New(t.Context(), []string{servers[0].Addr(), servers[1].Addr(), servers[2].Addr()}, client.Options{})
	require.NoError(t, err)
	defer c.Close()

	var lastTS, lastID uint64
	check := func() {
		t.Helper()
		physical, logical, err := c.GetTS(t.Context())
		require.NoError(t, err)
		id, err := c.AllocID(t.Context(), 1)
		require.NoError(t, err)
		require.Greater(t, uint64(physical<<18|logical), lastTS)
		require.Greater(t, id, lastID)
		lastTS, lastID = uint64(physical<<18|logical), id
		regions, err := c.ScanRegions(t.Context(), nil, nil, 0)
		require.NoError(t, err)
		require.Len(t, regions, 3)
		stores, err := c.GetAllStores(t.Context())
		require.NoError(t, err)
		require.Len(t, stores, 3)
	}
	for _, i := range []int{0, 2, 1, 0, 1} {
		lead(t, servers[i], cs[i].Name)
		check()
		clocks[i].by.Add(int64(2 * time.Hour))
		check()
		clocks[i].by.Add(int64(-3 * time.Hour))
		check()
	}

	// A leader that stops hands over: nobody waits for the lease of a minute.
	_, err = apiOf(t, servers[0]).SetPriority(t.Context(), "s2", 1)
	require.NoError(t, err)
	stop(t, servers[1])
	stopped := time.Now()
	wait.Until(t, "s2 leads", servers[2].Leading)
	requireNoLongWait(t, stopped)
	check()
	rejected(t, http.StatusConflict, "s1 cannot lead", func() error {
		_, err := apiOf(t, servers[0]).TransferLeader(t.Context(), "s1")
		return err
	})
}

func TestHighestPriorityLeads(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	servers, _ := startAll(t, three(t))
	elect(t, servers)
	wait.Passes(t, func(c *assert.CollectT) {
		_, err := apiOf(t, servers[1]).SetPriority(t.Context(), "s2", 7)
		require.NoError(c, err)
	})
	wait.Until(t, "s2 leads", servers[2].Leading)
}

// deaf never reports a change, like the database of a leader that was paused.
type deaf struct{ storage.KV }

func (deaf) AwaitChange(ctx context.Context, _ string, _ int64) (int64, error) {
	<-ctx.Done()
	return 0, ctx.Err()
}

func TestDeposedLeaderWritesNothing(t *testing.T) {
	c, clock := config(t.TempDir()), skew(0)
	c.Lease = 60
	s := startOn(t, c, server.Wrapping(server.Host{Clock: clock}, func(kv storage.KV) storage.KV { return deaf{kv} }))
	ctx, db, api := t.Context(), server.Database(s), apiOf(t, s)
	stores := undecided(t, s.Addr())
	defer stores.Close()
	r := &gcRig{rigOf(t, s), t, dial(t, s.Addr())}
	spare, err := newStore(t, stores, kind.Undecided)
	require.NoError(t, err)
	deposed, err := db.Put(ctx, storage.LeaderPath, "another")
	require.NoError(t, err)

	wanted := &pdpb.GetClusterConfigRequest{Header: r.header, XXX_unrecognized: kind.Append(nil, kind.Raw)}
	for name, err := range map[string]error{
		"ids":        second(r.pd.AllocID(ctx, &pdpb.AllocIDRequest{Header: r.header, XXX_unrecognized: []byte{2 << 3, 0xff, 0x7f}})),
		"store":      second(r.pd.PutStore(ctx, &pdpb.PutStoreRequest{Header: r.header, Store: &metapb.Store{Id: spare.Id, Address: "127.0.0.1:1", XXX_unrecognized: spare.XXX_unrecognized}})),
		"kind":       r.conn.Invoke(ctx, kind.DecideKind, wanted, new(pdpb.GetClusterConfigResponse)),
		"safe point": putSafePoint(t, r.conn, 10),
		"barrier":    r.conn.Invoke(ctx, gcpb.SetGCBarrier, &gcpb.BarrierRequest{Header: r.header, ID: "b", Timestamp: 20, TTLSeconds: 9}, new(gcpb.BarrierResponse)),
	} {
		require.ErrorContains(t, err, "not leader", name)
	}
	_, err = api.SetPriority(ctx, c.Name, 1)
	require.ErrorContains(t, err, "leadership lost")
	_, _, err = api.RemoveStore(ctx, spare.Id)
	require.ErrorContains(t, err, "leadership lost")
	clock.by.Store(int64(time.Minute)) // beyond the window
	stream, err := r.pd.Tso(ctx)
	require.NoError(t, err)
	require.ErrorContains(t, second(exchange(stream, &pdpb.TsoRequest{Header: r.header, Count: 1})), "not leader")

	require.True(t, s.Leading(), "it has not noticed")
	written, err := db.Get(ctx, "/", clientv3.WithPrefix(), clientv3.WithMinModRev(deposed.Header.Revision+1))
	require.NoError(t, err)
	require.Empty(t, written.Kvs)
}
