package data

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3client"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/etcdsource"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/securitytest"
	"github.com/flotillakv/flotilla/testcluster"
)

// startEtcd starts a real etcd on loopback, with a plain port and one that requires a certificate.
func startEtcd(t *testing.T, files security.TLS) (e *embed.Etcd, plain, secure string) {
	config := embed.NewConfig()
	config.Dir, config.UnsafeNoFsync, config.BcryptCost = t.TempDir(), true, 4
	config.TickMs, config.ElectionMs, config.EnableGRPCGateway = 10, 50, false
	config.ZapLoggerBuilder = embed.NewZapLoggerBuilder(zap.NewNop())
	config.ListenPeerUrls = nil
	config.ListenClientUrls = []url.URL{{Scheme: "http", Host: "localhost:0"}, {Scheme: "https", Host: "127.0.0.1:0"}}
	config.ClientTLSInfo.CertFile, config.ClientTLSInfo.KeyFile, config.ClientTLSInfo.TrustedCAFile = files.CertPath, files.KeyPath, files.CAPath
	e, err := embed.StartEtcd(config)
	require.NoError(t, err)
	t.Cleanup(e.Close)
	select {
	case <-e.Server.ReadyNotify():
	case <-time.After(time.Minute):
		t.Fatal("etcd does not get ready")
	}
	for _, listener := range e.Clients { // in any order
		if addr := listener.Addr().String(); isPlain(addr) {
			plain = addr
		} else {
			secure = "https://" + addr
		}
	}
	return e, plain, secure
}

func isPlain(addr string) bool {
	response, err := http.Get("http://" + addr + "/version")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusOK
}

func TestImportFromEtcd(t *testing.T) {
	testlength.SkipIfShort(t)
	w := newWorkplace(t, testcluster.Start(t, testcluster.Stores(1), testcluster.Raw()))
	files := securitytest.New(t).Write(t, t.TempDir(), "etcd", -time.Hour, time.Hour)
	server, plain, secure := startEtcd(t, files)
	ctx, etcd, want := t.Context(), v3client.New(server.Server), make(map[string]string)
	put := func(key, value string, options ...clientv3.OpOption) int64 {
		response, err := etcd.Put(ctx, key, value, options...)
		require.NoError(t, err)
		return response.Header.Revision
	}
	for i := range 50 { // more than the first page
		key := fmt.Sprintf("/app/%02d", i)
		want[key] = fmt.Sprint(i)
		put(key, want[key])
	}
	lease, err := etcd.Grant(ctx, 600)
	require.NoError(t, err)
	want["/app/lock"] = "held"
	put("/app/lock", "held", clientv3.WithLease(lease.ID))
	put("\x00", "first")
	revision := put("/app0", "outside")
	from := "import --prefix /app/ --from-etcd " + plain

	require.Contains(t, w.run(0, from+" --dry-run"), "would import 51 rows")
	require.Empty(t, w.keys())
	require.Equal(t, fmt.Sprintf("imported 51 keys as of etcd's revision %d\n", revision), w.run(0, from))
	require.Equal(t, want, w.keys())
	require.Regexp(t, `"ttl_seconds":(5\d\d|60[0-2])}`, w.run(0, "scan --prefix /app/lock -o json"))
	require.Contains(t, w.run(0, "import --no-expiry --from-etcd http://"+plain), "imported 53 keys")
	require.NotContains(t, w.run(0, "scan --prefix /app/lock -o json"), "ttl")

	other := workplace{t, testcluster.Start(t, testcluster.Stores(1))}
	other.run(0, from)
	require.Regexp(t, `/app/49,49,\n/app/lock,held,.*Z\n$`, other.run(0, "export"))
	require.Contains(t, other.run(command.ExitUsage, from+" --ttl 1h"), "--ttl is only for files")

	w.cluster.PrefixKeyspace("copy", []byte("copy/"))
	w.run(0, from+" --keyspace copy")
	require.Equal(t, "held\n", w.run(0, "get copy//app/lock"))

	// A key that is too long stops the import. The next run continues at the same revision.
	w.clear()
	long := "/app/40" + strings.Repeat("x", 8<<10)
	put(long, "")
	require.Contains(t, w.run(command.ExitPrecondition, from), "stopped after 41 keys: key number 42 has 8.007KiB")
	_, err = etcd.Delete(ctx, long)
	require.NoError(t, err)
	last := put("/app/49", "changed")
	require.Contains(t, w.run(command.ExitPrecondition, from), "stopped after 41 keys")
	w.write(w.journal(), strings.ReplaceAll(w.read(w.journal()), fmt.Sprint(`"revision":`, revision+1), fmt.Sprint(`"revision":`, revision)))
	journal, records := w.journal(), w.read(w.journal())
	w.run(0, "rm /app/07")
	require.Contains(t, w.run(command.ExitPrecondition, from), "a key that it wrote is gone")
	w.run(0, "put /app/07 7")
	printed := w.run(0, from)
	require.Contains(t, printed, "after 40 keys")
	require.Contains(t, printed, "imported 51 keys")
	require.Equal(t, want, w.keys())

	_, err = etcd.Compact(ctx, last)
	require.NoError(t, err)
	w.write(journal, records)
	require.Contains(t, w.run(command.ExitPrecondition, from), "has been compacted, so the copy cannot be completed")
	w.run(0, from+" --restart")
	require.Equal(t, "changed", w.keys()["/app/49"])

	// Changes after the first call are not seen, except that a lease can end.
	reader, err := etcdsource.Open(ctx, etcdsource.Options{Endpoint: plain}, []byte("/app/lock"))
	require.NoError(t, err)
	defer reader.Close()
	_, err = etcd.Revoke(ctx, lease.ID)
	require.NoError(t, err)
	row, err := reader.Next(ctx)
	require.NoError(t, err)
	require.Equal(t, "held", string(row.Value))
	require.EqualValues(t, 1, row.Expires)

	tls := "import --dry-run --from-etcd " + secure + " --etcd-ca-path " + files.CAPath
	w.run(0, tls+" --etcd-cert-path "+files.CertPath+" --etcd-key-path "+files.KeyPath)
	require.Contains(t, w.run(command.ExitUnreachable, tls), "--etcd-cert-path")

	_, err = etcd.UserAdd(ctx, "root", "s3cret")
	require.NoError(t, err)
	_, err = etcd.UserGrantRole(ctx, "root", "root")
	require.NoError(t, err)
	_, err = server.Server.AuthEnable(ctx, &etcdserverpb.AuthEnableRequest{})
	require.NoError(t, err)
	require.Contains(t, w.run(command.ExitDenied, from), "--etcd-user")
	w.write("password", "wrong\n")
	w.run(command.ExitDenied, from+" --etcd-user root --etcd-password-file password")
	w.write("password", "s3cret\r\n")
	w.run(0, from+" --etcd-user root --etcd-password-file password")
	for _, slip := range []string{from + " --etcd-user root:s3cret", from + " --etcd-user root --etcd-password-file s3cret", "import --from-etcd http://root:s3cret@" + plain} {
		require.NotContains(t, w.run(command.ExitUsage, slip), "s3cret")
	}
}

func TestImportFromEtcdUsesThePresentLeases(t *testing.T) {
	testlength.SkipIfShort(t)
	server, plain, _ := startEtcd(t, securitytest.New(t).Write(t, t.TempDir(), "etcd", -time.Hour, time.Hour))
	ctx, etcd := t.Context(), v3client.New(server.Server)
	must := func(_ any, err error) { require.NoError(t, err) }
	put := func(key string, lease clientv3.LeaseID) { must(etcd.Put(ctx, key, "v", clientv3.WithLease(lease))) }
	grant := func(seconds int64, keys ...string) clientv3.LeaseID {
		lease, err := etcd.Grant(ctx, seconds)
		require.NoError(t, err)
		for _, key := range keys {
			put(key, lease.ID)
		}
		return lease.ID
	}
	ended, running, late := grant(600, "a", "b", "c"), grant(6000, "d", "e"), grant(600, "f")
	reader, err := etcdsource.Open(ctx, etcdsource.Options{Endpoint: plain}, nil)
	require.NoError(t, err)
	defer reader.Close()
	expiry := func(key string) int64 {
		row, err := reader.Next(ctx)
		require.NoError(t, err)
		require.Equal(t, key, string(row.Key))
		return row.Expires
	}

	put("a", clientv3.NoLease)
	put("b", running)
	put("d", clientv3.NoLease)
	for i := range 50 { // more than a page
		put(fmt.Sprint("c", i), clientv3.NoLease)
	}
	must(etcd.Delete(ctx, "e"))
	must(etcd.Revoke(ctx, ended))
	require.Zero(t, expiry("a"), "it has left a lease that has ended")
	require.InDelta(t, time.Now().Unix()+6000, expiry("b"), 300, "it has another lease")
	require.EqualValues(t, 1, expiry("c"), "it has ended with its lease")
	require.Zero(t, expiry("d"), "it has left a lease that still runs")
	require.InDelta(t, time.Now().Unix()+6000, expiry("e"), 300, "a later deletion is not copied")

	put("f", clientv3.NoLease)
	must(etcd.Revoke(ctx, late))
	require.Zero(t, expiry("f"), "it has left its lease after its page was read")

	grant(clientv3.MaxLeaseTTL, "longest")
	w := newWorkplace(t, testcluster.Start(t, testcluster.Stores(1), testcluster.Raw()))
	w.run(0, "import --prefix longest --from-etcd "+plain)
	require.Regexp(t, `"ttl_seconds":31\d{8}}`, w.run(0, "scan -o json"))
}
