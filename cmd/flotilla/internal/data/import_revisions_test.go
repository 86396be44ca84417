package data

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3rpc"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/keyspaces"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/security/securitytest"
	"github.com/flotillakv/flotilla/testcluster"
)

func (w workplace) addEtcd(name string) *etcdstore.Store {
	api := keyspaceadmin.New(admin.NewClient("http://"+w.cluster.Endpoint(), http.DefaultClient.Do))
	_, _, err := api.Create(w.Context(), keyspaces.EtcdRequest(name, keyspaceadmin.Quota{}))
	require.NoError(w, err)

	kv := w.cluster.Keyspace(name)
	require.NoError(w, etcdstore.Create(w.Context(), kv))
	store := etcdstore.Open(etcdstore.Options{Client: kv})
	w.Cleanup(store.Close)
	return store
}

// changingEtcd serves an etcd on another port, and calls change before it first describes a lease.
func changingEtcd(t *testing.T, e *embed.Etcd, change func()) (addr string) {
	change = sync.OnceFunc(change)
	intercept := func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		if _, ok := req.(*pb.LeaseTimeToLiveRequest); ok {
			change()
		}
		return handle(ctx, req)
	}
	server := grpc.NewServer(grpc.UnaryInterceptor(intercept))
	pb.RegisterKVServer(server, v3rpc.NewKVServer(e.Server))
	pb.RegisterLeaseServer(server, v3rpc.NewLeaseServer(e.Server))

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return listener.Addr().String()
}

func TestImportKeepsRevisionsAndLeases(t *testing.T) {
	testlength.SkipIfShort(t)
	w := newWorkplace(t, testcluster.Start(t, testcluster.Stores(1)))
	server, plain, _ := startEtcd(t, securitytest.New(t).Write(t, t.TempDir(), "etcd", -time.Hour, time.Hour))
	ctx, etcd, store := t.Context(), v3client.New(server.Server), w.addEtcd("kube")
	must := func(_ any, err error) { require.NoError(t, err) }
	grant := func(id int64) { must(server.Server.LeaseGrant(ctx, &pb.LeaseGrantRequest{ID: id, TTL: 6000})) }

	for i := range 70 { // more than a page, and some with a second version
		must(etcd.Put(ctx, fmt.Sprint("/app/", i%50), fmt.Sprint(i)))
	}
	grant(1)
	grant(2)
	must(etcd.Put(ctx, "lock", "held", clientv3.WithLease(1)))
	from := "import --keep-revisions --keyspace kube --from-etcd " + plain

	// A dry run leaves the keyspace served, and a failed import does not.
	long := strings.Repeat("x", etcdstore.MaxKey+1)
	must(etcd.Put(ctx, long, ""))
	require.Contains(t, w.run(0, from+" --dry-run --prefix /app/"), "would import 50 keys and 2 leases")
	require.Contains(t, w.run(command.ExitPrecondition, from+" --dry-run"), ") has 8001 bytes")
	must(store.Sync(ctx))
	require.Contains(t, w.run(command.ExitPrecondition, from), "the same command starts over")
	_, err := store.Sync(ctx)
	require.ErrorContains(t, err, "has not finished")

	must(etcd.Delete(ctx, long))
	require.Equal(t, "imported 51 keys and 2 leases as of etcd's revision 74\n", w.run(0, from))
	for _, flag := range []string{"", " --dry-run"} {
		require.Contains(t, w.run(command.ExitPrecondition, from+flag), "flotilla keyspace drop NAME --now")
	}

	all := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	want, err := server.Server.Range(ctx, all)
	require.NoError(t, err)
	got, err := store.Range(ctx, all)
	require.NoError(t, err)
	require.Equal(t, fmt.Sprint(want.Header.Revision+1, want.Kvs), fmt.Sprint(got.Header.Revision, got.Kvs))

	for id, keys := range map[int64]int{1: 1, 2: 0} {
		lease, err := store.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id, Keys: true})
		require.NoError(t, err)
		require.EqualValues(t, 6000, lease.GrantedTTL)
		require.InDelta(t, 6000, lease.TTL, 600)
		require.Len(t, lease.Keys, keys)
	}

	// This import creates its keyspace. Meanwhile one lease ends with its key, and another is granted.
	changing := changingEtcd(t, server, func() {
		must(etcd.Revoke(ctx, 1))
		grant(3)
	})
	printed := w.run(0, "import -o json --keep-revisions --strict=false --keyspace late --from-etcd "+changing)
	require.Contains(t, printed, "created keyspace late")
	require.Contains(t, printed, `{"rows":51,"etcd_revision":74,"leases":3,"etcd_changed":true}`)
	require.Contains(t, printed, "the copy has revision 74, and etcd 75")
	require.Contains(t, printed, "flotilla keyspace drop late --now")

	late := etcdstore.Open(etcdstore.Options{Client: w.cluster.Keyspace("late")})
	defer late.Close()
	head, err := late.Sync(ctx)
	require.NoError(t, err)
	require.EqualValues(t, 76+revisionGap, head.Compacted)

	// By default, a client's change fails the import, which can then be repeated without a drop.
	const strict = "import --keep-revisions --keyspace strict --from-etcd "
	must(etcd.Put(ctx, "released", "", clientv3.WithLease(2)))
	must(etcd.Put(ctx, "expires", "", clientv3.WithLease(3)))
	for _, op := range []clientv3.Op{clientv3.OpPut("/app/1", ""), clientv3.OpDelete("/app/2"), clientv3.OpDelete("released")} {
		changing = changingEtcd(t, server, func() { must(etcd.Do(ctx, op)) })
		require.Contains(t, w.run(command.ExitPrecondition, strict+changing), "a client has changed etcd's keys")
	}
	changing = changingEtcd(t, server, func() { must(etcd.Revoke(ctx, 3)) })
	require.Contains(t, w.run(0, strict+changing), "imported 50 keys")
}
