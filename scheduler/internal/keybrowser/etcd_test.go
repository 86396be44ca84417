package keybrowser_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/internal/keybrowser"
)

func must[T any](result T, err error) T {
	if err != nil {
		panic(err)
	}
	return result
}

// openEtcd creates the keyspace kube, and returns its store and its prefix.
func (r rig) openEtcd() (*etcdstore.Store, []byte) {
	ctx := r.t.Context()
	create := keyspaceadmin.CreateRequest{Name: "kube", Kind: "transactional", Config: map[string]string{keyspace.ConfigAPI: keyspace.APIEtcd}}
	api := admin.NewClient("http://"+r.cluster.Endpoint(), http.DefaultClient.Do)
	must(api.Do(ctx, http.MethodPost, "/pd/api/v1/flotilla/keyspaces", create, nil))
	require.Zero(r.t, must(r.Etcd(ctx, "kube", "")).Revision, "it is not set up yet")

	kv, s := r.cluster.Keyspace("kube"), must(scheduler.New(ctx, r.Endpoints, scheduler.Options{}))
	r.t.Cleanup(s.Close)
	require.NoError(r.t, etcdstore.Create(ctx, kv))
	store := etcdstore.Open(etcdstore.Options{Client: kv, Scheduler: s})
	r.t.Cleanup(store.Close)
	return store, must(kv.Keyspace(ctx)).TxnPrefix
}

// requireKeysOf compares all pages of the view Decoded with what etcd's API returns.
func (r rig) requireKeysOf(store *etcdstore.Store, prefix []byte) {
	ctx := r.t.Context()
	all := must(store.Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}))
	var want, got []string
	for _, kv := range all.Kvs {
		want = append(want, fmt.Sprint(slices.Concat(prefix, kv.Key), len(kv.Value), kv.CreateRevision, kv.ModRevision, kv.Version))
	}
	for from, first := []byte(nil), true; first || len(from) > 0; first = false {
		page := must(r.ListRangeIn(ctx, keybrowser.Decoded, from, nil, 3))
		for _, k := range page.Keys {
			got = append(got, fmt.Sprint([]byte(k.Key), k.Size, k.Etcd.CreateRevision, k.Etcd.ModRevision, k.Etcd.Version))
		}
		from = page.Next
	}
	require.Equal(r.t, want, got)

	shown := must(r.Etcd(ctx, "kube", ""))
	require.Equal(r.t, all.Header.Revision, shown.Revision)
	require.Equal(r.t, admin.Count{Count: len(want)}, shown.Keys)
}

func TestEtcdKeysIncludeTheJournal(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	store, prefix := r.openEtcd()
	for _, key := range "bcdefghi" {
		must(store.Put(ctx, &pb.PutRequest{Key: []byte{byte(key)}}))
	}
	wait.Until(t, "the keys are folded", func() bool { return r.detail(string(prefix)+"\x05i").Value != nil })
	r.requireKeysOf(store, prefix)

	large := make([]byte, 1200<<10) // its entry has two rows
	must(rand.NewChaCha8([32]byte{}).Read(large))
	must(store.DeleteRange(ctx, &pb.DeleteRangeRequest{Key: []byte("b"), RangeEnd: []byte("f")}))
	for key, value := range map[string][]byte{"a": nil, "g": []byte("new"), "gg": large, "z": nil} {
		must(store.Put(ctx, &pb.PutRequest{Key: []byte(key), Value: value}))
	}
	r.requireKeysOf(store, prefix)

	in := func(key string) []byte { return slices.Concat(prefix, []byte(key)) }
	require.EqualValues(t, "new", *must(r.DetailIn(ctx, keybrowser.Decoded, in("g"))).Value)
	require.Nil(t, must(r.DetailIn(ctx, keybrowser.Decoded, in("b"))).Value)
	require.Len(t, must(r.ListRangeIn(ctx, keybrowser.Decoded, in("g"), in("h"), 10)).Keys, 2)
}

func TestEtcdLeasesComeInPages(t *testing.T) {
	r, ctx := newRig(t), t.Context()
	store, _ := r.openEtcd()
	for _, id := range []int64{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, -1} {
		must(store.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: 600}))
	}
	must(store.Put(ctx, &pb.PutRequest{Key: []byte("leader"), Lease: -1}))

	first := must(r.Etcd(ctx, "kube", ""))
	require.Equal(t, admin.Count{Count: 11}, first.Leases)
	require.Len(t, first.Page, 10)
	last := []admin.EtcdLease{{ID: "-000000000000001", TTLSeconds: 600, Keys: admin.Count{Count: 1}}}
	require.Equal(t, last, must(r.Etcd(ctx, "kube", first.Next)).Page)

	_, err := r.Etcd(ctx, "DEFAULT", "")
	require.ErrorContains(t, err, "no etcd keyspace")
	_, err = r.Etcd(ctx, "kube", "x")
	require.ErrorContains(t, err, "hexadecimal")
}
