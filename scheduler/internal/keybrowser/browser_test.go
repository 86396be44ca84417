package keybrowser_test

import (
	"bytes"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/internal/keybrowser"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/testcluster"
)

const maxKeyBytes = 8 << 10

type rig struct {
	*keybrowser.Browser
	t       *testing.T
	cluster *testcluster.Cluster
	kv      *client.Client
}

func newRig(t *testing.T) rig {
	t.Parallel()
	c := testcluster.Start(t, testcluster.Stores(1))
	return rig{&keybrowser.Browser{Endpoints: []string{c.Endpoint()}, Security: new(security.TLS)}, t, c, c.Client()}
}

// skipIfShort also skips with the race detector, under which these tests take ten times as long.
func skipIfShort(t *testing.T) {
	if testing.Short() {
		t.Skip("too slow for -short")
	}
}

// all reads all keys in pages of at most limit.
func (r rig) all(limit int) (keys []admin.ListedKey) {
	for from, first := []byte(nil), true; first || len(from) > 0; first = false {
		page, err := r.List(r.t.Context(), from, limit)
		require.NoError(r.t, err)
		require.LessOrEqual(r.t, len(page.Keys), limit)
		require.True(r.t, len(page.Next) == 0 || bytes.Compare(page.Next, from) > 0, "the list must advance")
		keys, from = append(keys, page.Keys...), page.Next
	}
	return keys
}

func (r rig) detail(key string) *admin.KeyDetail {
	d, err := r.Detail(r.t.Context(), []byte(key))
	require.NoError(r.t, err)
	return d
}

func (r rig) commit(key string, value []byte) {
	require.NoError(r.t, r.kv.Update(r.t.Context(), func(tx *client.Tx) error {
		if value == nil {
			return tx.Delete([]byte(key))
		}
		return tx.Put([]byte(key), value)
	}))
}

// atStore calls do with the cluster's only store and a key's region, until that is the right one.
func (r rig) atStore(key string, do func(require.TestingT, tikvpb.TikvClient, *kvrpcpb.Context)) {
	ctx := r.t.Context()
	s, err := scheduler.New(ctx, r.Endpoints, scheduler.Options{})
	require.NoError(r.t, err)
	defer s.Close()
	stores, err := s.GetAllStores(ctx)
	require.NoError(r.t, err)
	conn, err := network.Dial(stores[0].Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(r.t, err)
	defer conn.Close()
	wait.Passes(r.t, func(t *assert.CollectT) {
		region, err := s.GetRegion(ctx, mvcc.EncodeKey([]byte(key)))
		require.NoError(t, err)
		require.NotNil(t, region)
		do(t, tikvpb.NewTikvClient(conn), &kvrpcpb.Context{RegionId: region.Meta.Id, RegionEpoch: region.Meta.RegionEpoch, Peer: region.Leader})
	})
}

func (r rig) now() uint64 {
	now, err := r.kv.Now(r.t.Context())
	require.NoError(r.t, err)
	return uint64(now)
}

// lock leaves a lock that has expired at once, so that any ordinary read would resolve it.
func (r rig) lock(key string) (start uint64) {
	start = r.now()
	r.atStore(key, func(t require.TestingT, store tikvpb.TikvClient, region *kvrpcpb.Context) {
		resp, err := store.KvPrewrite(r.t.Context(), &kvrpcpb.PrewriteRequest{
			Context: region, PrimaryLock: []byte(key), StartVersion: start, LockTtl: 1,
			Mutations: []*kvrpcpb.Mutation{{Key: []byte(key), Value: []byte("uncommitted")}},
		})
		require.NoError(t, err)
		require.Nil(t, resp.RegionError)
		require.Empty(t, resp.Errors)
	})
	return start
}

func TestPagesShowEveryKeyAndLockOnce(t *testing.T) {
	r, random := newRig(t), rand.New(rand.NewPCG(1, 2))
	r.cluster.SplitTxn([]byte("k10"), []byte("k105"), []byte("k11"), []byte("k25"), []byte("z"))
	model, locks := make(map[string]admin.ListedKey), 0
	for i := range 36 {
		key, value := fmt.Sprintf("k%02d", i), fmt.Append(nil, "value ", i)
		if random.IntN(3) > 0 {
			r.commit(key, value)
			model[key] = admin.ListedKey{Key: []byte(key), Value: value, Size: len(value)}
		}
		if random.IntN(5) == 0 {
			r.commit(key, nil)
			delete(model, key)
		}
		if random.IntN(3) == 0 || i > 30 {
			r.lock(key)
			model[key] = admin.ListedKey{Key: []byte(key), Value: model[key].Value, Size: model[key].Size, Locked: true}
			locks++
		}
	}
	var want []admin.ListedKey
	for _, key := range slices.Sorted(maps.Keys(model)) {
		want = append(want, model[key])
	}
	limits := []int{7, admin.MaxListedKeys, 1, 2}
	if testing.Short() {
		limits = limits[:1]
	}
	for _, limit := range limits {
		got := r.all(limit)
		require.Equal(t, want, got, "pages of %d", limit)
	}
	require.NotNil(t, r.detail("k35").Lock)
	for _, err := range r.kv.Locks(t.Context(), nil, nil, math.MaxUint64) {
		require.NoError(t, err)
		locks--
	}
	require.Zero(t, locks, "the browser has resolved locks")
}

func TestDetailShowsTheNewestVersions(t *testing.T) {
	skipIfShort(t)
	r := newRig(t)
	r.commit("few", []byte{})
	require.Equal(t, &admin.Bytes{}, r.detail("few").Value, "an empty value is a value")
	r.commit("few", nil)
	start := r.lock("few")
	d := r.detail("few")
	require.Nil(t, d.Value)
	require.Equal(t, admin.KeyLock{Kind: "put", Start: start, Time: client.Timestamp(start).Time(), Primary: []byte("few"), TTLMillis: 1}, *d.Lock)
	require.Equal(t, []string{"delete", "put"}, []string{d.Versions[0].Kind, d.Versions[1].Kind})
	require.False(t, d.MoreVersions)

	value := func(i int) []byte { return fmt.Appendf(nil, "%-5000d", i) } // 100 of them exceed the first attempt
	for i := 1; i <= admin.MaxKeyVersions+1; i++ {
		if r.commit("many", value(i)); i < admin.MaxKeyVersions {
			continue
		}
		d = r.detail("many")
		require.Len(t, d.Versions, admin.MaxKeyVersions)
		require.Equal(t, i > admin.MaxKeyVersions, d.MoreVersions)
		require.EqualValues(t, value(i)[:admin.MaxShownValue], *d.Value)
		require.EqualValues(t, value(i - 99)[:admin.MaxListedValue], *d.Versions[99].Value)
		require.Equal(t, []int{5000, 5000}, []int{d.Size, d.Versions[99].Size})
	}

	r.atStore("many", func(t require.TestingT, store tikvpb.TikvClient, region *kvrpcpb.Context) {
		limited := &kvrpcpb.MvccGetByKeyRequest{Context: region, Key: []byte("many")}
		extpb.MvccGetByKeyRequest(limited).AddPageBytes(12_000)
		resp, err := store.MvccGetByKey(r.t.Context(), limited)
		require.NoError(t, err)
		require.Len(t, resp.GetInfo().GetWrites(), 3, "the store stops at the limit")
	})

	r.commit("failed", []byte("old"))
	for range admin.MaxKeyVersions + 1 {
		start := r.now()
		r.atStore("failed", func(t require.TestingT, store tikvpb.TikvClient, region *kvrpcpb.Context) {
			resp, err := store.KvBatchRollback(r.t.Context(), &kvrpcpb.BatchRollbackRequest{Context: region, StartVersion: start, Keys: [][]byte{[]byte("failed")}})
			require.NoError(t, err)
			require.Nil(t, resp.RegionError)
		})
	}
	d = r.detail("failed")
	require.Equal(t, "rollback", d.Versions[99].Kind)
	require.EqualValues(t, "old", *d.Value, "the value is older than the versions that are shown")
}

func TestLargeValuesShortenThePage(t *testing.T) {
	skipIfShort(t)
	r, large := newRig(t), make([]byte, 6<<20)
	for _, key := range []string{"a", "a", "a", "a", "b", "c", "d"} {
		r.commit(key, large)
	}
	page, err := r.List(t.Context(), nil, admin.MaxListedKeys)
	require.NoError(t, err)
	require.Len(t, page.Keys, 3)
	require.Equal(t, admin.ListedKey{Key: []byte("c"), Value: large[:admin.MaxListedValue], Size: len(large)}, page.Keys[2])
	require.EqualValues(t, "c\x00", page.Next)
	d := r.detail("a")
	require.Len(t, d.Versions, 3)
	require.True(t, d.MoreVersions)
}

func TestANewClusterStaysUndecidedAndThenShowsRawKeys(t *testing.T) {
	r := newRig(t)
	wait.Passes(t, func(c *assert.CollectT) { // until the scheduler knows the first region
		d, err := r.Detail(t.Context(), []byte("a"))
		require.NoError(c, err)
		require.Nil(c, d.Value)
	})
	keys := r.all(10)
	require.Empty(t, keys)

	longest := strings.Repeat("\xff", maxKeyBytes)
	r.cluster.SplitRaw() // fails if the browser has made the cluster transactional
	require.NoError(t, r.kv.PutTTL(t.Context(), []byte("a"), []byte("expires"), time.Hour))
	require.NoError(t, r.kv.Put(t.Context(), []byte(longest), make([]byte, 5000)))
	r.cluster.SplitRaw([]byte("b"), []byte("c"))
	keys = r.all(1)
	require.Equal(t, []admin.ListedKey{
		{Key: []byte("a"), Value: []byte("expires"), Size: 7, Deadline: keys[0].Deadline},
		{Key: []byte(longest), Value: make([]byte, admin.MaxListedValue), Size: 5000},
	}, keys)
	require.WithinDuration(t, time.Now().Add(time.Hour), keys[0].Deadline, 10*time.Minute)
	require.InDelta(t, 3000, r.detail("a").TTLSeconds, 601)
	d := r.detail(longest)
	require.Len(t, *d.Value, admin.MaxShownValue)
	require.Zero(t, d.TTLSeconds)
	require.NotEqual(t, r.detail("a").Region, d.Region)
	require.Nil(t, r.detail("b").Value)
}

func TestBadRequestsAreRejectedAtOnce(t *testing.T) {
	b, ctx := &keybrowser.Browser{Security: new(security.TLS)}, t.Context()
	status := func(_ any, err error) int { return errcode.HTTPStatus(err) }
	require.Equal(t, 400, status(b.List(ctx, nil, 0)))
	require.Equal(t, 400, status(b.List(ctx, nil, admin.MaxListedKeys+1)))
	require.Equal(t, 400, status(b.List(ctx, make([]byte, maxKeyBytes+2), 1)))
	require.Equal(t, 400, status(b.Detail(ctx, nil)))
	require.Equal(t, 400, status(b.Detail(ctx, make([]byte, maxKeyBytes+1))))
	b.Occupy()
	_, err := b.List(ctx, nil, 1)
	require.ErrorContains(t, err, "already serving")

	r := httptest.NewRequest("GET", "/", nil)
	require.NoError(t, b.Admit(r))
	require.ErrorContains(t, (*keybrowser.Browser)(nil).Admit(r), "console.browse-keys")
	require.ErrorContains(t, (&keybrowser.Browser{Security: &security.TLS{CAPath: "ca.pem"}}).Admit(r), "only administrators")
	r.Header.Set("PD-Redirector", "old")
	require.ErrorContains(t, b.Admit(r), "no forwarded requests")
}

func TestKeyspacesAreShown(t *testing.T) {
	r := newRig(t)
	const raw, transactional = "r\x00\x00\x01k", "x\x00\x00\x01k"
	r.commit(raw, []byte("v1"))
	require.Len(t, r.all(1), 1, "before the reservation it is an ordinary key")

	c := testcluster.Start(t, testcluster.Stores(1))
	r.Endpoints, r.kv = []string{c.Endpoint()}, c.KeyspaceOfKind("app", "both")
	r.commit("k", []byte("t"))
	require.NoError(t, r.kv.PutTTL(t.Context(), []byte("k"), []byte("r"), time.Hour))
	listed := r.all(1)
	require.Equal(t, []admin.ListedKey{
		{Key: []byte(raw), Value: []byte("r"), Size: 1, Deadline: listed[0].Deadline},
		{Key: []byte(transactional), Value: []byte("t"), Size: 1},
	}, listed)
	require.Positive(t, r.detail(raw).TTLSeconds)
	require.Len(t, r.detail(transactional).Versions, 1)
}

func TestDeadlinesAreShown(t *testing.T) {
	r, deadline := newRig(t), time.Now().Add(time.Hour).Truncate(time.Second).UTC()
	require.NoError(t, r.kv.Update(t.Context(), func(tx *client.Tx) error { return tx.PutUntil([]byte("k"), []byte("v"), deadline) }))
	require.Equal(t, deadline, r.all(10)[0].Deadline)
	require.Equal(t, deadline, r.detail("k").Deadline)

	r.commit("k", []byte("permanent"))
	require.Zero(t, r.all(10)[0].Deadline)
	require.Zero(t, r.detail("k").Deadline)
	require.Equal(t, deadline, r.detail("k").Versions[1].Deadline)
}
