package resolvelock_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/resolvelock"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/raftstore/region"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/testcluster"
)

var plain = grpc.WithTransportCredentials(insecure.NewCredentials())

// cluster has one store, and three regions that meet at "b" and "c".
type cluster struct {
	*testcluster.Cluster
	t         *testing.T
	scheduler *scheduler.Client
	store     tikvpb.TikvClient
}

func start(t *testing.T) *cluster {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Stores(1))
	c.SplitTxn([]byte("b"), []byte("c"))

	s, err := scheduler.New(t.Context(), []string{c.Endpoint()}, scheduler.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { s.Close() })
	stores, err := s.GetAllStores(t.Context())
	require.NoError(t, err)

	conn, err := network.Dial(stores[0].Address, plain)
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return &cluster{c, t, s, tikvpb.NewTikvClient(conn)}
}

func (c *cluster) now() uint64 {
	now, err := c.Client().Now(c.t.Context())
	require.NoError(c.t, err)
	return uint64(now)
}

// send repeats a request to the region of a key until it succeeds.
func (c *cluster) send(key string, request func(*assert.CollectT, *kvrpcpb.Context)) {
	wait.Passes(c.t, func(t *assert.CollectT) {
		r, err := c.scheduler.GetRegion(c.t.Context(), mvcc.EncodeKey([]byte(key)))
		require.NoError(t, err)
		require.NotNil(t, r)
		request(t, &kvrpcpb.Context{RegionId: r.Meta.Id, RegionEpoch: r.Meta.RegionEpoch, Peer: r.Leader})
	})
}

// prewrite locks two keys for ten minutes, and returns a function that commits one of them.
func (c *cluster) prewrite(primary string, op kvrpcpb.Op, secondary string, async bool) (commit func(key string)) {
	start := c.now()
	for _, m := range []*kvrpcpb.Mutation{{Key: []byte(primary), Op: op}, {Key: []byte(secondary)}} {
		request := &kvrpcpb.PrewriteRequest{
			Mutations: []*kvrpcpb.Mutation{m}, PrimaryLock: []byte(primary), StartVersion: start, LockTtl: 600_000, UseAsyncCommit: async,
		}
		if m.Op == kvrpcpb.Op_Put {
			m.Value = []byte("value")
		}
		if async && string(m.Key) == primary {
			request.Secondaries = [][]byte{[]byte(secondary)}
		}
		c.send(string(m.Key), func(t *assert.CollectT, header *kvrpcpb.Context) {
			request.Context = header
			r, err := c.store.KvPrewrite(c.t.Context(), request)
			require.True(t, err == nil && r.RegionError == nil && len(r.Errors) == 0, "%v, %v", r, err)
		})
	}

	return func(key string) {
		request := &kvrpcpb.CommitRequest{Keys: [][]byte{[]byte(key)}, StartVersion: start, CommitVersion: c.now()}
		c.send(key, func(t *assert.CollectT, header *kvrpcpb.Context) {
			request.Context = header
			r, err := c.store.KvCommit(c.t.Context(), request)
			require.True(t, err == nil && r.RegionError == nil && r.Error == nil, "%v, %v", r, err)
		})
	}
}

func (c *cluster) destroy(ctx context.Context, from, to string) error {
	r, err := c.store.UnsafeDestroyRange(ctx, &kvrpcpb.UnsafeDestroyRangeRequest{StartKey: []byte(from), EndKey: []byte(to)})
	if err == nil && r.Error != "" {
		return errors.New(r.Error)
	}
	return err
}

// keys lets all locks expire, and returns the keys that a reader then finds.
func (c *cluster) keys() (keys []string) {
	c.Advance(time.Hour)
	require.NoError(c.t, c.Client().View(c.t.Context(), func(tx *client.Tx) error {
		for row, err := range tx.Range(c.t.Context(), client.Scan{}) {
			require.NoError(c.t, err)
			keys = append(keys, string(row.Key))
		}
		return nil
	}))
	return keys
}

func TestCommittedKeysOutsideADeletedRangeSurvive(t *testing.T) {
	c := start(t)
	var want []string
	deleteAndKeep := func(key string) { // each deletion finds the list of the one before
		require.NoError(t, c.destroy(t.Context(), "b", "b9"))
		want = append(want, key)
	}

	c.prewrite("b1", kvrpcpb.Op_Put, "a primary", false)("b1")
	deleteAndKeep("a primary")

	c.prewrite("b2", kvrpcpb.Op_Put, "b9 same region", false)("b2")
	deleteAndKeep("b9 same region")

	c.prewrite("b3", kvrpcpb.Op_Lock, "c primary only locked", false)("b3")
	deleteAndKeep("c primary only locked")

	c.prewrite("b4", kvrpcpb.Op_Put, "d async primary", true)
	c.prewrite("e async secondary", kvrpcpb.Op_Put, "b5", true)
	c.prewrite("f async secondary committed", kvrpcpb.Op_Put, "b6", true)("b6")
	c.prewrite("b7", kvrpcpb.Op_Put, "never committed", false)
	c.Advance(time.Hour)
	want = append(want, "d async primary", "e async secondary")
	deleteAndKeep("f async secondary committed")

	require.Equal(t, want, c.keys())
}

func TestADeletionWaitsOnlyForTheTransactionsOfItsRange(t *testing.T) {
	c := start(t)
	commitOther := c.prewrite("a1", kvrpcpb.Op_Put, "c1", false)
	commit := c.prewrite("b2", kvrpcpb.Op_Put, "c2", false)

	brief, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	require.Error(t, c.destroy(brief, "b", "c"))

	var deletion sync.WaitGroup
	deletion.Go(func() { assert.NoError(t, c.destroy(t.Context(), "b", "c")) })
	commit("b2")
	deletion.Wait()

	commitOther("a1")
	require.Equal(t, []string{"a1", "c1", "c2"}, c.keys())
}

// rows serves all regions from one engine.
type rows struct {
	backend.Backend
	engine engine.Engine
}

type view struct {
	backend.Snapshot
	rows engine.Snapshot
}

func (r rows) Snapshot(context.Context, region.Ref, backend.Read) (backend.Snapshot, error) {
	return view{rows: r.engine.Snapshot()}, nil
}

func (v view) Iterator(cf engine.CF, o engine.IterOptions) engine.Iterator {
	return v.rows.Iterator(cf, o)
}

func (v view) Close() { v.rows.Close() }

// lookups records the keys whose regions are looked up.
type lookups struct {
	*scheduler.Client
	failsAt string
	keys    []string
}

func (l *lookups) GetRegion(ctx context.Context, encoded []byte) (*scheduler.Region, error) {
	key, _ := mvcc.DecodeKey(encoded)
	l.keys = append(l.keys, string(key))
	if string(key) == l.failsAt {
		return nil, errors.New("no response")
	}
	return l.Client.GetRegion(ctx, encoded)
}

func TestRegionsListTheirLocksOnceForManyDeletions(t *testing.T) {
	c := start(t)
	local := rows{engine: memdb.New(memdb.Options{})}
	var w mvcc.Writes
	w.CommitUnlocked(mvcc.EncodeKey([]byte("a")), mvcc.Lock{Kind: mvcc.Put, Start: c.now()}, mvcc.Front{}, c.now())
	_, err := local.engine.Write(&w.Batch)
	require.NoError(t, err)

	regions := &lookups{Client: c.scheduler, failsAt: "c"}
	f := resolvelock.NewFinisher(resolvelock.Options{
		Scheduler: regions, Logger: slog.New(slog.DiscardHandler), DialOptions: []grpc.DialOption{plain},
		Timestamp: func(context.Context) (uint64, error) { return c.now(), nil },
	}, local)
	require.ErrorAs(t, f.Finish(t.Context(), region.Ref{}, nil, nil), new(*region.Busy))
	require.Equal(t, []string{"", "b", "c"}, slices.Compact(regions.keys))

	regions.keys, regions.failsAt = nil, "no key"
	require.NoError(t, f.Finish(t.Context(), region.Ref{}, nil, nil))
	require.Equal(t, []string{"c"}, slices.Compact(regions.keys), "the list continues where it failed")

	regions.keys = nil
	require.NoError(t, f.Finish(t.Context(), region.Ref{}, nil, nil))
	require.Empty(t, regions.keys)
}
