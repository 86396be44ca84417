package cli

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// execute runs a command line against a cluster.
func execute(cluster *testcluster.Cluster, args ...string) (code int, stdout, stderr string) {
	var out, failed bytes.Buffer
	code = Options{}.run(append(args, "--scheduler", cluster.Endpoint(), "--timeout", "2m"), &out, &failed)
	return code, out.String(), failed.String()
}

func requireOutput(t *testing.T, cluster *testcluster.Cluster, want string, args ...string) {
	t.Helper()
	code, stdout, stderr := execute(cluster, args...)
	require.Zero(t, code, stderr)
	require.Equal(t, want, stdout)
}

// faulty is a cluster with a client that breaks the protocol.
type faulty struct {
	*testcluster.Cluster
	t *testing.T
}

// startFaulty returns a cluster in which key a holds "old". Rounds run only on request, unless
// the test advances the clock by ten minutes.
func startFaulty(t *testing.T) faulty {
	t.Parallel()
	f := faulty{testcluster.Start(t, testcluster.Stores(1)), t}
	requireOutput(t, f.Cluster, "", "kv", "put", "--txn", "a", "old")
	f.SplitTxn([]byte("m"))
	return f
}

func (f faulty) now() uint64 {
	now, err := f.Client().Now(f.t.Context())
	require.NoError(f.t, err)
	return uint64(now)
}

// lock prewrites the value "left" on keys of one region.
func (f faulty) lock(p kvrpcpb.PrewriteRequest, keys ...string) {
	for _, key := range keys {
		p.Mutations = append(p.Mutations, &kvrpcpb.Mutation{Key: []byte(key), Value: []byte("left")})
	}
	a := sendFaulty(f, keys[0], func(ctx context.Context, store tikvpb.TikvClient, to *kvrpcpb.Context) (*kvrpcpb.PrewriteResponse, error) {
		p.Context = to
		return store.KvPrewrite(ctx, &p)
	})
	require.Empty(f.t, a.Errors)
}

func sendFaulty[A interface{ GetRegionError() *errorpb.Error }](f faulty, key string, send func(context.Context, tikvpb.TikvClient, *kvrpcpb.Context) (A, error)) (a A) {
	require.NoError(f.t, deadClient(f.Endpoint()).step([]byte(key), func(ctx context.Context, store tikvpb.TikvClient, to *kvrpcpb.Context, _ uint64) (again bool, err error) {
		a, err = send(ctx, store, to)
		return a.GetRegionError() != nil, err
	}))
	return a
}

// link locks one key, and names another as its primary key.
func (f faulty) link(start, ttl uint64, key, primary string) {
	f.lock(kvrpcpb.PrewriteRequest{StartVersion: start, PrimaryLock: []byte(primary), LockTtl: ttl}, key)
}

func (f faulty) finish(start uint64, key string, commit bool) {
	require.NoError(f.t, deadClient(f.Endpoint()).finish(start, key, commit))
}

// breakAsync leaves an async commit that locks the keys first and d, is committed on b, and is
// rolled back on c.
func (f faulty) breakAsync(first string) (start uint64) {
	start = f.now()
	f.lock(kvrpcpb.PrewriteRequest{
		StartVersion: start, PrimaryLock: []byte(first), LockTtl: 100, UseAsyncCommit: true, Secondaries: [][]byte{[]byte("b"), []byte("c"), []byte("d")},
	}, first, "b", "c", "d")
	f.finish(start, "b", true)
	f.finish(start, "c", false)
	return start
}

// pass advances the clock, and waits until timestamps show that.
func (f faulty) pass(d time.Duration) {
	until := client.Timestamp(f.now()).Time().Add(d)
	f.Advance(d)
	wait.Until(f.t, "the cluster's time has come far enough", func() bool {
		now, _ := f.Client().Now(f.t.Context()) // after an error it is 0
		return !now.Time().Before(until)
	})
}

func (f faulty) run(wantCode int, args ...string) (stdout, stderr string) {
	f.t.Helper()
	code, stdout, stderr := execute(f.Cluster, args...)
	require.Equal(f.t, wantCode, code, stdout+stderr)
	return stdout, stderr
}

func (f faulty) locked() (keys []string) {
	for l, err := range f.Client().Locks(f.t.Context(), nil, nil, client.Timestamp(f.now())) {
		require.NoError(f.t, err)
		keys = append(keys, string(l.Key))
	}
	return keys
}

func TestALockWithoutEndIsEndedByForce(t *testing.T) {
	f := startFaulty(t)
	start := f.now()
	f.link(start, math.MaxUint64, "a", "a")
	f.pass(3*time.Hour + time.Minute)
	f.run(0, "txn", "locks", "--resolve")
	f.run(0, "gc", "run")
	stdout, _ := f.run(0, "gc", "show")
	require.Contains(t, stdout, fmt.Sprintf("live transaction: %d locks key a; see flotilla txn end %[1]d", start))

	stdout, stderr := f.run(0, "txn", "end", fmt.Sprint(start), "--yes")
	require.Equal(t, fmt.Sprintf("transaction %d: rolled back 1 lock\n", start), stdout)
	require.Empty(t, stderr)
	requireOutput(t, f.Cluster, "old\n", "kv", "get", "--txn", "a")
	requireOutput(t, f.Cluster, "", "kv", "put", "--txn", "a", "new")
}

func TestABrokenAsyncCommitIsReportedAndEnded(t *testing.T) {
	f := startFaulty(t)
	start := f.breakAsync("a-secret")
	name := fmt.Sprint(start)
	f.link(f.now(), 100, "e", "e")
	f.pass(time.Second)
	stdout, stderr := f.run(command.ExitPrecondition, "txn", "locks", "--resolve", "-o", "json")
	require.Contains(t, stderr, "resolved 1 lock\nflotilla: transaction "+name+" still holds 2 locks: ")
	require.Contains(t, stderr, "Try: flotilla txn end "+name)
	require.Regexp(t, `"start_ts":"`+name+`".*"remaining_locks":2,"unresolved":".*rolled back on another`, stdout)
	_, stderr = f.run(command.ExitFailed, "kv", "get", "--txn", "d")
	require.Contains(t, stderr, "transaction "+name+" is committed on one key and rolled back on another")

	// Rounds name it before they fail, and go on ending younger locks when they do.
	named := "cannot be ended:  transaction " + name + " locks key a-secret;"
	stdout, _ = f.run(0, "gc", "run")
	require.Contains(t, stdout, named)
	f.pass(4 * time.Hour)
	f.link(f.now(), 100, "z", "z")
	f.pass(time.Second)
	stdout, stderr = f.run(command.ExitFailed, "gc", "run")
	require.Contains(t, stdout, named)
	require.Contains(t, stderr, "Try: flotilla txn end "+name)
	require.Equal(t, []string{"a-secret", "d"}, f.locked())
	require.Regexp(t, "(?m)^failing .*"+name, stdout)
	require.NotRegexp(t, "(?m)^failing .*secret", stdout, "that text is logged")

	stdout, _ = f.run(0, "txn", "end", name, "--dry-run")
	require.Regexp(t, `NOT be atomic.
  2 locks will be committed at \d+:
    a-secret
    d
  committed already:
    b
  not written, and lost for this transaction:
    c
$`, stdout)
	require.Len(t, f.locked(), 2)
	stdout, _ = f.run(0, "txn", "end", name, "--yes", "-o", "json")
	require.Regexp(t, `^\{"start_ts":"`+name+`","ended":true,"parts":\[\{"primary":"a-secret","found":"broken","outcome":"committed",`+
		`"commit_ts":"\d+","locks":2,"keys":\["a-secret","d"\],"committed_keys":\["b"\],"lost_keys":\["c"\]\}\]\}\n$`, stdout)
	requireOutput(t, f.Cluster, "a\told\na-secret\tleft\nb\tleft\nd\tleft\n", "kv", "scan", "--txn")
	stdout, _ = f.run(0, "gc", "run")
	require.NotContains(t, stdout, "transaction")
}

// checkAsTiKVClient asks for a transaction's status as client-go does.
func (f faulty) checkAsTiKVClient(start uint64, primary string) *kvrpcpb.CheckTxnStatusResponse {
	now := f.now()
	return sendFaulty(f, primary, func(ctx context.Context, store tikvpb.TikvClient, to *kvrpcpb.Context) (*kvrpcpb.CheckTxnStatusResponse, error) {
		return store.KvCheckTxnStatus(ctx, &kvrpcpb.CheckTxnStatusRequest{
			Context: to, PrimaryKey: []byte(primary), LockTs: start, CallerStartTs: now, CurrentTs: now, VerifyIsPrimary: true,
		})
	})
}

func TestExpiredLocksInACycleEnd(t *testing.T) {
	testlength.SkipIfShort(t)
	f := startFaulty(t)
	for name, end := range map[string]func(start uint64){
		"resolve": func(uint64) { f.run(0, "txn", "locks", "--resolve") },
		"round":   func(uint64) { f.run(0, "gc", "run") },
		"reader":  func(uint64) { f.run(0, "kv", "get", "--txn", "a") },
		"force":   func(start uint64) { f.run(0, "txn", "end", fmt.Sprint(start), "--yes") },
		"client of TiKV": func(start uint64) {
			require.Equal(t, &kvrpcpb.CheckTxnStatusResponse{}, f.checkAsTiKVClient(start, "z"), "it is rolled back")
		},
	} {
		start := f.now()
		f.link(start, 100, "a", "z")
		f.link(start, 100, "z", "a")
		f.pass(time.Second)
		end(start)
		require.Empty(t, f.locked(), name)
		requireOutput(t, f.Cluster, "a\told\n", "kv", "scan", "--txn")
	}
}

// A secondary lock expires while its transaction lives, because heartbeats extend only the primary.
func TestAStoreEndsASecondaryLockOnlyAsItsPrimaryKeyDecides(t *testing.T) {
	f := startFaulty(t)
	start := f.now()
	f.link(start, math.MaxUint64, "a", "a")
	f.link(start, 100, "z", "a")
	f.pass(time.Second)
	require.NotNil(t, f.checkAsTiKVClient(start, "z").Error.GetPrimaryMismatch())
	require.Equal(t, []string{"a", "z"}, f.locked())
	f.finish(start, "a", true)
	require.NotZero(t, f.checkAsTiKVClient(start, "z").CommitVersion)
	requireOutput(t, f.Cluster, "a\tleft\nz\tleft\n", "kv", "scan", "--txn")
}

func TestManyLocksAreCountedAndResolved(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	cluster := testcluster.Start(t, testcluster.Stores(1))
	keys := make([]string, 1500)
	for i := range keys {
		keys[i] = fmt.Sprintf("k%06d", i)
	}
	start, err := deadClient(cluster.Endpoint()).prewrite(0, time.Minute, kvrpcpb.Op_Put, "k000000", keys...)
	require.NoError(t, err)
	_, stdout, _ := execute(cluster, "txn", "locks", "-o", "json")
	require.Regexp(t, fmt.Sprintf(`^{"start_ts":"%d",.*"locks":1500,"state":"alive",.*}\n$`, start), stdout)
	requireOutput(t, cluster, "no locks older than 1h0m0s\n", "txn", "locks", "--older-than", "1h")
	cluster.Advance(5 * time.Minute) // no round of garbage collection is due, which would end the locks
	wait.Until(t, "the lock is shown as expired", func() bool {
		_, stdout, _ = execute(cluster, "txn", "locks", "--older-than", "3m")
		return strings.Contains(stdout, "expired")
	})
	code, _, stderr := execute(cluster, "txn", "locks", "--resolve")
	require.Zero(t, code)
	require.Equal(t, "flotilla: resolved 1500 locks\n", stderr)
	requireOutput(t, cluster, "no locks\n", "txn", "locks")
}
