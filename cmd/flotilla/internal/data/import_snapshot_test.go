package data

import (
	"cmp"
	"crypto/sha256"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/testcluster"
)

var (
	historySeed = flag.Uint64("seed", 0, "the seed of the random histories of etcd; random if 0")
	histories   = flag.Int("histories", 3, "how many random histories go from etcd to Flotilla and back")
)

// etcdUser is a client of an etcd or of a gateway.
type etcdUser struct {
	*clientv3.Client
	t *testing.T
}

func connectEtcd(t *testing.T, addr string) etcdUser {
	c, err := clientv3.New(clientv3.Config{Endpoints: []string{addr}, Logger: zap.NewNop(), MaxCallSendMsgSize: 8 << 20})
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })

	wait.NoError(t, "the endpoint serves reads", func() error {
		_, err := c.Get(t.Context(), "a")
		return err
	})
	return etcdUser{c, t}
}

func memberDB(dir string) string { return filepath.Join(dir, "member", "snap", "db") }

// runEtcd starts an etcd on a directory, which may have a database.
func runEtcd(t *testing.T, dir string) (_ etcdUser, stop func()) {
	config := embed.NewConfig()
	config.Dir, config.UnsafeNoFsync, config.BcryptCost = dir, true, 4
	config.MaxRequestBytes = 8 << 20
	config.TickMs, config.ElectionMs, config.EnableGRPCGateway = 10, 50, false
	config.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	config.ListenPeerUrls, config.ListenClientUrls = nil, []url.URL{{Scheme: "http", Host: "127.0.0.1:0"}}

	server, err := embed.StartEtcd(config)
	require.NoError(t, err)
	stop = sync.OnceFunc(server.Close)
	t.Cleanup(stop)
	return connectEtcd(t, server.Clients[0].Addr().String()), stop
}

// restoreEtcd starts an etcd on the database of a snapshot.
func restoreEtcd(t *testing.T, path string) etcdUser {
	file, err := os.ReadFile(path)
	require.NoError(t, err)

	dir := t.TempDir()
	require.NoError(t, os.MkdirAll(filepath.Dir(memberDB(dir)), 0o700))
	require.NoError(t, os.WriteFile(memberDB(dir), file[:len(file)-sha256.Size], 0o600))
	restored, _ := runEtcd(t, dir)
	return restored
}

func (w workplace) serveEtcd(keyspace string) etcdUser {
	server, err := gateway.Start(w.Context(), gateway.Options{
		Addr: "127.0.0.1:0", Schedulers: []string{w.cluster.Endpoint()}, Timeout: time.Minute,
		Etcd: []gateway.EtcdEndpoint{{Keyspace: keyspace, Addr: "127.0.0.1:0"}},
	})
	require.NoError(w, err)
	w.Cleanup(server.Close)
	return connectEtcd(w.T, server.EtcdAddr(keyspace))
}

func (u etcdUser) must(_ any, err error) {
	u.t.Helper()
	require.NoError(u.t, err)
}

func (u etcdUser) save(path string) {
	stream, err := u.Snapshot(u.t.Context())
	require.NoError(u.t, err)
	defer stream.Close()

	file, err := io.ReadAll(stream)
	require.NoError(u.t, err)
	require.NoError(u.t, os.WriteFile(path, file, 0o600))
}

func (u etcdUser) revision() int64 {
	resp, err := u.Get(u.t.Context(), "none")
	require.NoError(u.t, err)
	return resp.Header.Revision
}

func (u etcdUser) leases() (ids []clientv3.LeaseID) {
	resp, err := u.Leases(u.t.Context())
	require.NoError(u.t, err)
	for _, lease := range resp.Leases {
		ids = append(ids, lease.ID)
	}
	slices.Sort(ids)
	return ids
}

// contents describes all fields of all keys, and all leases with their keys.
func (u etcdUser) contents() (lines []string) {
	all, err := u.Get(u.t.Context(), "", clientv3.WithPrefix())
	require.NoError(u.t, err)
	for _, kv := range all.Kvs {
		lines = append(lines, fmt.Sprintf("%q %x %d %d %d %d",
			kv.Key, sha256.Sum256(kv.Value), kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease))
	}

	for _, id := range u.leases() {
		lease, err := u.TimeToLive(u.t.Context(), id, clientv3.WithAttachedKeys())
		require.NoError(u.t, err)
		require.InDelta(u.t, lease.GrantedTTL, lease.TTL, 600)
		slices.SortFunc(lease.Keys, slices.Compare)
		lines = append(lines, fmt.Sprintf("lease %d %d %q", id, lease.GrantedTTL, lease.Keys))
	}
	return lines
}

// act makes some random requests.
func (u etcdUser) act(random *rand.Rand) {
	ctx, leases := u.t.Context(), u.leases()
	key := func() string { return fmt.Sprint([]string{"/a/", "\x00", "\xff\xff"}[random.IntN(3)], random.IntN(40)) }
	put := func(key string) clientv3.Op {
		value := strings.Repeat(string(rune('a'+random.IntN(26))), random.IntN(1<<random.IntN(17)))
		if len(leases) > 0 && random.IntN(3) == 0 {
			return clientv3.OpPut(key, value, clientv3.WithLease(leases[random.IntN(len(leases))]))
		}
		return clientv3.OpPut(key, value)
	}

	for range random.IntN(200) {
		switch n := random.IntN(100); {
		case n < 55:
			u.must(u.Do(ctx, put(key())))
		case n < 70:
			k := key()
			u.must(u.Txn(ctx).Then(put(k+"/2"), clientv3.OpDelete(k), put(k+"/1")).Commit())
		case n < 85:
			u.must(u.Delete(ctx, key(), clientv3.WithPrefix()))
		case n < 92:
			lease, err := u.Grant(ctx, 6000+random.Int64N(6000))
			require.NoError(u.t, err)
			leases = append(leases, lease.ID)
		case n < 95 && len(leases) > 0:
			u.must(u.Revoke(ctx, leases[0]))
			leases = leases[1:]
		default:
			u.compact()
		}
	}

	// A history often ends with a revision that leaves no row.
	if random.IntN(2) == 0 {
		u.must(u.Put(ctx, "gone", ""))
		u.must(u.Delete(ctx, "gone"))
		u.compact()
	}
}

func (u etcdUser) compact() {
	if _, err := u.Compact(u.t.Context(), u.revision(), clientv3.WithCompactPhysical()); err != rpctypes.ErrCompacted {
		require.NoError(u.t, err)
	}
}

// requireContinues checks that a copy has the contents, and a history from the revision after last.
func (u etcdUser) requireContinues(contents []string, last int64) {
	require.Equal(u.t, contents, u.contents())
	require.Equal(u.t, last+1, u.revision())

	ctx := u.t.Context()
	early := <-u.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(last))
	require.Equal(u.t, rpctypes.ErrCompacted, early.Err())

	events := u.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithRev(last+1))
	u.must(u.Put(ctx, "next", ""))
	first := <-events
	require.NoError(u.t, first.Err())
	require.Equal(u.t, "next", string(first.Events[0].Kv.Key))
}

func TestRandomHistoriesMoveFromEtcdAndBack(t *testing.T) {
	testlength.SkipIfShort(t)
	seed := cmp.Or(*historySeed, rand.Uint64())
	t.Logf("repeat with -seed %d -histories %d", seed, *histories)
	cluster := testcluster.Start(t, testcluster.Stores(1))

	for i := range *histories {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			w, random, dir := newWorkplace(t, cluster), rand.New(rand.NewPCG(seed, uint64(i))), t.TempDir()
			etcd, stop := runEtcd(t, dir)
			etcd.act(random)
			contents, revision, path := etcd.contents(), etcd.revision(), "etcd.db"
			etcd.save(path)
			stop()
			if i%2 == 1 {
				path = memberDB(dir)
			}

			name := fmt.Sprint("moved-", i)
			w.run(0, "import --keep-revisions --clients-stopped --keyspace "+name+" --from-etcd-snapshot "+path)
			moved := w.serveEtcd(name)
			moved.requireContinues(contents, revision)

			moved.act(random)
			moved.save("flotilla.db")
			back := restoreEtcd(t, "flotilla.db")
			back.requireContinues(moved.contents(), moved.revision())

			// etcd can work with the file's pages, and what it makes of them can be imported again.
			back.act(random)
			back.compact()
			back.save("again.db")
			w.run(0, "import --keep-revisions --keyspace "+name+"-again --from-etcd-snapshot again.db")
			w.serveEtcd(name+"-again").requireContinues(back.contents(), back.revision()+revisionGap)
		})
	}
}

func TestADryRunAndAMoveAgreeOnLargeValues(t *testing.T) {
	testlength.SkipIfShort(t)
	w := newWorkplace(t, testcluster.Start(t, testcluster.Stores(1)))
	store := w.addEtcd("kube")
	etcd, _ := runEtcd(t, t.TempDir())
	etcd.must(etcd.Put(t.Context(), "a/large", strings.Repeat("x", 2<<20)))
	etcd.must(etcd.Put(t.Context(), "b/too-large", strings.Repeat("x", 6<<20)))
	etcd.save("etcd.db")

	const move = "import --keep-revisions --keyspace kube --from-etcd-snapshot etcd.db"
	for _, flag := range []string{" --dry-run", ""} {
		require.Contains(t, w.run(command.ExitPrecondition, move+flag), "key number 2 (b/too-large) has a value of 6291456 bytes")
		_, err := store.Sync(t.Context())
		require.NoError(t, err, "the keyspace is still served")
	}
	for _, flag := range []string{" --dry-run", ""} {
		require.Contains(t, w.run(0, move+" --prefix a/"+flag), "not write again 1 key of up to 2")
	}
}

func TestImportFromASnapshot(t *testing.T) {
	testlength.SkipIfShort(t)
	w := newWorkplace(t, testcluster.Start(t, testcluster.Stores(1)))
	w.cluster.SplitTxn() // makes the cluster transactional, as an etcd keyspace needs it
	ctx, dir := t.Context(), t.TempDir()
	etcd, stop := runEtcd(t, dir)
	lease, err := etcd.Grant(ctx, 6000)
	require.NoError(t, err)
	for i := range 10 { // several rounds
		etcd.must(etcd.Put(ctx, fmt.Sprint("/app/", i), "old"))
	}
	etcd.must(etcd.Put(ctx, "/app/1", "new"))
	etcd.must(etcd.Delete(ctx, "/app/2"))
	etcd.must(etcd.Put(ctx, "lock", "held", clientv3.WithLease(lease.ID)))
	etcd.must(etcd.UserAdd(ctx, "root", "secret"))
	etcd.save("etcd.db")
	stop()

	const from = "import --from-etcd-snapshot "
	w.write("cut.db", w.read("etcd.db")[:9000])
	w.write("flipped.db", strings.Replace(w.read("etcd.db"), "held", "hold", 1))
	for _, keep := range []string{"", " --keep-revisions --keyspace kube"} {
		require.Contains(t, w.run(command.ExitPrecondition, from+"cut.db"+keep), "cut.db: the file is damaged: it is cut off")
		require.Contains(t, w.run(command.ExitPrecondition, from+"flipped.db"+keep), "SHA-256")
		require.Contains(t, w.run(command.ExitPrecondition, from+dir+keep), "it is a directory")
		require.Contains(t, w.run(0, from+"etcd.db --dry-run"+keep), "has 1 user of etcd")
	}
	require.Empty(t, w.keys())
	require.Contains(t, w.run(command.ExitPrecondition, "count --keyspace kube"), "has no keyspace")

	require.Contains(t, w.run(0, from+"etcd.db --prefix /app/"), "imported 9 keys as of etcd's revision 14")
	require.Len(t, w.keys(), 9)
	require.Equal(t, "new", w.keys()["/app/1"])

	require.Contains(t, w.run(0, from+memberDB(dir)), "has no checksum")
	require.Regexp(t, `lock,held,\d`, w.run(0, "export -"))
	w.run(0, from+"etcd.db --no-expiry --state-dir new/state")
	require.Contains(t, w.run(0, "export -"), "lock,held\n")

	printed := w.run(0, from+"etcd.db --keep-revisions --keyspace kube --prefix lock -o json")
	require.Contains(t, printed, `{"rows":1,"etcd_revision":14,"leases":1,"etcd_changed":true}`)
}
