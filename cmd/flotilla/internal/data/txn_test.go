package data

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/script"
	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/testcluster"
)

func root(con *command.Console) *cobra.Command {
	c := &cobra.Command{Use: "flotilla"}
	c.AddCommand(KV(con), Txn(con))
	return c
}

// execute runs a command line against a cluster.
func execute(cluster *testcluster.Cluster, args ...string) (code int, stdout, stderr string) {
	var out, failed bytes.Buffer
	code = command.Run(root, append(args, "--scheduler", cluster.Endpoint(), "--timeout", "2m"), &out, &failed)
	return code, out.String(), failed.String()
}

func requireOutput(t *testing.T, cluster *testcluster.Cluster, want string, args ...string) {
	t.Helper()
	code, stdout, stderr := execute(cluster, args...)
	require.Zero(t, code, stderr)
	require.Equal(t, want, stdout)
}

// tappedStream shows a test the requests and responses of a client. The test drops a frame by
// returning false.
type tappedStream struct {
	grpc.ClientStream
	sent     func(*tikvpb.BatchCommandsRequest_Request) bool
	received func(*tikvpb.BatchCommandsResponse_Response) bool
}

func (s tappedStream) SendMsg(m any) error {
	for _, r := range m.(*tikvpb.BatchCommandsRequest).Requests {
		if s.sent != nil && !s.sent(r) {
			return nil
		}
	}
	return s.ClientStream.SendMsg(m)
}

func (s tappedStream) RecvMsg(m any) error {
	err := s.ClientStream.RecvMsg(m)
	frame := m.(*tikvpb.BatchCommandsResponse)
	for _, r := range frame.Responses {
		if s.received != nil && !s.received(r) {
			frame.Reset()
		}
	}
	return err
}

// runTapped runs a script that writes through a tapped client.
func runTapped(ctx context.Context, t *testing.T, cluster *testcluster.Cluster, f *kvFlags, tap tappedStream, text string) (stdout string, err error) {
	intercept := func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
		s, err := open(ctx, d, conn, method, o...)
		if err != nil || !strings.HasSuffix(method, "/BatchCommands") {
			return s, err
		}
		return tappedStream{s, tap.sent, tap.received}, nil
	}
	c, err := client.Dial(ctx, []string{cluster.Endpoint()}, nil, client.Options{Protocol: client.TwoPhases, DialOptions: []grpc.DialOption{grpc.WithStreamInterceptor(intercept)}})
	require.NoError(t, err)
	defer c.Close()
	statements, err := script.Read(strings.NewReader(text))
	require.NoError(t, err)
	var out bytes.Buffer
	err = commitScript(ctx, &command.Console{Out: &out, Err: io.Discard}, c, f, statements)
	if err != nil {
		err = command.Interrupted(ctx, err) // as withClient does
	}
	return out.String(), err
}

func TestAScriptThatWritesHasLimitedOutput(t *testing.T) {
	_, err := new(heldOutput).Write(make([]byte, transaction.MaxBytes+1))
	require.ErrorContains(t, err, "may print 64 MiB")
}

func withTimeout(d time.Duration) *kvFlags {
	return &kvFlags{Flags: command.Flags{Cluster: command.Cluster{Timeout: d}}}
}

func TestAScriptRunsAgainAfterAConflict(t *testing.T) {
	t.Parallel()
	cluster := testcluster.Start(t, testcluster.Stores(1))
	flags := withTimeout(time.Minute)
	// overtaken runs a script, and sets a key to "new" between the script's reads and its commit.
	overtaken := func(key, text string) (string, error) {
		var done atomic.Bool
		return runTapped(t.Context(), t, cluster, flags, tappedStream{sent: func(r *tikvpb.BatchCommandsRequest_Request) bool {
			if r.GetPrewrite() != nil && !done.Swap(true) {
				execute(cluster, "kv", "put", "--txn", key, "new")
			}
			return true
		}}, text)
	}
	requireOutput(t, cluster, "", "kv", "put", "--txn", "a", "old")
	out, err := overtaken("a", "get a\nput a mine")
	require.NoError(t, err)
	require.Equal(t, "a\tnew\n", out)

	// A condition holds at the commit, also if the script writes only other keys.
	out, err = overtaken("a", "get a\nexpect a mine\nput b 1")
	require.EqualError(t, err, "line 2: key a holds new, not mine")
	require.Empty(t, out)
	_, err = overtaken("c", "absent c\nput b 1")
	require.EqualError(t, err, "line 1: key c is not absent: it holds new")
	requireOutput(t, cluster, "a\tnew\nc\tnew\n", "kv", "scan", "--txn")

	// A key that is only read counts, except with --snapshot-isolation.
	out, err = overtaken("d", "get d\nput b 1")
	require.NoError(t, err)
	require.Equal(t, "d\tnew\n", out)
	flags.mode.SnapshotIsolation = true
	out, err = overtaken("e", "get e\nput b 2")
	require.NoError(t, err)
	require.Equal(t, "# e is absent\n", out)
}

func TestAnUnknownOutcomeIsSettled(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	cluster := testcluster.Start(t, testcluster.Stores(1))
	loseRequest := func(cause error, alsoSettle bool) (context.Context, tappedStream) {
		ctx, cancel := context.WithCancelCause(t.Context())
		return ctx, tappedStream{sent: func(r *tikvpb.BatchCommandsRequest_Request) bool {
			if r.GetCommit() != nil {
				cancel(cause)
			}
			return r.GetCommit() == nil && !(alsoSettle && r.GetCheckTxnStatus() != nil)
		}}
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out, err := runTapped(ctx, t, cluster, withTimeout(time.Minute), tappedStream{received: func(r *tikvpb.BatchCommandsResponse_Response) bool {
		if r.GetCommit() != nil && ctx.Err() == nil {
			cancel()
			return false
		}
		return true
	}}, "put a 1\nget a")
	require.NoError(t, err, "the response to the commit was lost")
	require.Equal(t, "a\t1\n", out)

	ctx, tap := loseRequest(nil, false)
	out, err = runTapped(ctx, t, cluster, withTimeout(time.Minute), tap, "put a 2\nget a")
	require.Error(t, err, "the commit was lost")
	require.NotEqual(t, command.ExitUnknown, command.ExitCode(err))
	require.Empty(t, out)
	requireOutput(t, cluster, "1\n", "kv", "get", "--txn", "a")

	for key, cause := range map[string]error{"silent": nil, "interrupted": &command.Signaled{Name: "interrupt", Exit: 130}} {
		t.Run(key, func(t *testing.T) {
			t.Parallel() // each client waits in Close
			ctx, tap := loseRequest(cause, true)
			out, err := runTapped(ctx, t, cluster, withTimeout(50*time.Millisecond), tap, fmt.Sprintf("put z%[1]s 3\nput %[1]s 3\nget %[1]s", key))
			require.Equal(t, command.ExitUnknown, command.ExitCode(err), err)
			require.Empty(t, out)
			h, historyErr := cluster.Client().History(t.Context(), []byte(key))
			require.NoError(t, historyErr)
			require.Regexp(t, fmt.Sprintf("Try: flotilla txn key %s: .* %d", key, h.Lock.Start), command.Describe(err, "flotilla txn run"))
		})
	}
}

func numberedKeys(from, to int) (keys []string) {
	for i := from; i < to; i++ {
		keys = append(keys, fmt.Sprintf("k%06d", i))
	}
	return keys
}

func TestScansCrossPages(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	keys := numberedKeys(0, 2100)
	raw, txn := testcluster.Start(t, testcluster.Stores(1)), testcluster.Start(t, testcluster.Stores(1))
	var pairs []client.Pair
	for _, key := range keys {
		pairs = append(pairs, client.Pair{Key: []byte(key)})
	}
	require.NoError(t, raw.Client().BatchPut(t.Context(), pairs, 0))
	script := filepath.Join(t.TempDir(), "script")
	require.NoError(t, os.WriteFile(script, []byte("put "+strings.Join(keys, " ''\nput ")+" ''"), 0o600))
	txn.SplitTxn([]byte(keys[1500]))
	requireOutput(t, txn, "", "txn", "run", script)

	backwards := slices.Clone(keys)
	slices.Reverse(backwards)
	for cluster, flag := range map[*testcluster.Cluster]string{raw: "--txn=false", txn: "--txn"} {
		for args, want := range map[string][]string{
			"--limit 0":                 keys,
			"--limit 0 --reverse":       backwards,
			"--limit 1024":              keys[:1024],
			"--limit 1025 --reverse":    backwards[:1025],
			"--limit 0 k000010 k002058": keys[10:2058],
		} {
			requireOutput(t, cluster, strings.Join(want, "\n")+"\n", append([]string{"kv", "scan", "--keys-only", flag}, strings.Fields(args)...)...)
		}
	}
}

func TestARangeBeyondTheLimitIsRemovedInParts(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	tx, err := testcluster.Start(t, testcluster.Stores(1)).Client().Begin(t.Context())
	require.NoError(t, err)
	for _, key := range numberedKeys(0, transaction.MaxKeys+1) {
		require.NoError(t, tx.Put([]byte(key), nil)) // a range includes the transaction's own writes
	}
	removal := &transaction.Attempt{Tx: tx}
	err = removal.RemoveRange(t.Context(), nil, nil)
	require.Equal(t, command.ExitPrecondition, command.ExitCode(err))
	require.Regexp(t, "--batches .* the first with --to k100000", command.Describe(err, "flotilla kv rm"))
	require.NoError(t, removal.RemoveRange(t.Context(), nil, []byte("k100000")))
}

func TestOnlyTheOldestTransactionsAreKept(t *testing.T) {
	const transactions, each = 50_000, 2
	locks := func(yield func(client.Lock, error) bool) {
		for i := range transactions * each {
			start := client.Timestamp(1 + (i*7919+12345)%transactions) // every start in a scrambled order, twice
			if !yield(client.Lock{Start: start, Expires: time.Unix(int64(i), 0)}, nil) {
				return
			}
		}
	}
	for limit, want := range map[int]int{1: 1, 100: 100, 0: transactions} {
		groups, omitted, err := oldestGroups(locks, limit)
		require.NoError(t, err)
		require.Len(t, groups, want)
		require.Equal(t, (transactions-want)*each, omitted)
		for i, g := range groups {
			if g.lock.Start != client.Timestamp(i+1) || g.count != each || g.lock.Expires.Unix() < transactions {
				t.Fatalf("limit %d: group %d is %+v", limit, i, g)
			}
		}
	}
}

func TestAWriteToAFullDiskGetsAdviceThatHelps(t *testing.T) {
	full := &client.Canceled{Op: "put", Cause: context.DeadlineExceeded, Last: &region.DiskFull{Store: 1}}
	for _, err := range []error{full, transaction.NothingWritten(full)} {
		require.Contains(t, command.Describe(err, "flotilla kv put"), "Try: flotilla status to see the full stores")
	}
}
