package cgv208

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/tikv/client-go/v2/kv"
	"github.com/tikv/client-go/v2/tikv"
	"github.com/tikv/client-go/v2/tikvrpc"
	"github.com/tikv/client-go/v2/txnkv"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// theirsWithoutCommits is client-go's way to the stores. It loses every commit request.
type theirsWithoutCommits struct{ tikv.Client }

func (c theirsWithoutCommits) SendRequest(ctx context.Context, address string, r *tikvrpc.Request, timeout time.Duration) (*tikvrpc.Response, error) {
	if r.Type == tikvrpc.CmdCommit {
		return nil, context.Canceled // the client does not repeat a request that it has canceled
	}
	return c.Client.SendRequest(ctx, address, r, timeout)
}

// oursWithoutCommits is a stream of kv/client that does the same.
type oursWithoutCommits struct{ grpc.ClientStream }

func (s oursWithoutCommits) SendMsg(m any) error {
	frame, _ := m.(*tikvpb.BatchCommandsRequest)
	if slices.ContainsFunc(frame.GetRequests(), func(r *tikvpb.BatchCommandsRequest_Request) bool { return r.GetCommit() != nil }) {
		return nil
	}
	return s.ClientStream.SendMsg(m)
}

func withoutCommits(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, o ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := open(ctx, d, conn, method, o...)
	return oursWithoutCommits{s}, err
}

// Each client succeeds with an async commit and leaves all locks. The other one commits them, at
// the timestamp that the first has reported.
func TestClientsRecoverEachOthersAsyncCommits(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	c := testcluster.Start(t, testcluster.Stores(1))
	ourKeys, theirKeys := [][]byte{[]byte("a/ours"), []byte("b/ours")}, [][]byte{[]byte("a/theirs"), []byte("b/theirs")}
	c.SplitTxn([]byte("b"))
	ours, err := client.Dial(ctx, []string{c.Endpoint()}, nil, client.Options{DialOptions: []grpc.DialOption{grpc.WithStreamInterceptor(withoutCommits)}})
	check(t, err)
	defer ours.Close()
	theirs, err := txnkv.NewClient([]string{c.Endpoint()})
	check(t, err)
	defer func() { _ = theirs.Close() }()
	theirs.SetTiKVClient(theirsWithoutCommits{theirs.GetTiKVClient()})
	awaitOnePhase(ctx, t, theirs, "a", "b")

	ourTx, err := ours.Begin(ctx)
	check(t, err)
	check(t, errors.Join(ourTx.Put(ourKeys[0], []byte("1")), ourTx.Put(ourKeys[1], []byte("1")), ourTx.Commit(ctx)))
	theirTx, err := theirs.Begin()
	check(t, err)
	theirTx.SetEnableAsyncCommit(true)
	var reported struct {
		Commit client.Timestamp `json:"commit_ts"`
	}
	theirTx.SetCommitCallback(func(text string, _ error) { check(t, json.Unmarshal([]byte(text), &reported)) })
	check(t, errors.Join(theirTx.Set(theirKeys[0], []byte("2")), theirTx.Set(theirKeys[1], []byte("2")), theirTx.Commit(ctx)))
	for _, key := range slices.Concat(ourKeys, theirKeys) {
		if h, err := c.Client().History(ctx, key); err != nil || h.Lock == nil {
			t.Fatalf("%s is not locked: %+v, %v", key, h, err)
		}
	}
	c.Advance(time.Minute)

	reader, err := theirs.Begin()
	check(t, err)
	if e, err := reader.Get(ctx, ourKeys[1], kv.WithReturnCommitTS()); err != nil || string(e.Value) != "1" || e.CommitTS != uint64(ourTx.CommitTS()) {
		t.Errorf("client-go reads %q, %v", e.Value, err)
	}
	check(t, c.Client().View(ctx, func(tx *client.Tx) error {
		value, _, err := tx.Get(ctx, theirKeys[1])
		if string(value) != "2" {
			t.Errorf("kv/client reads %q", value)
		}
		return err
	}))
	wantCommitted(ctx, t, c.Client(), ourKeys, ourTx.CommitTS())
	wantCommitted(ctx, t, c.Client(), theirKeys, reported.Commit)
}

// wantCommitted waits for the locks to go, which client-go does in the background. It resolves none.
func wantCommitted(ctx context.Context, t *testing.T, c *client.Client, keys [][]byte, at client.Timestamp) {
	for _, key := range keys {
		h, err := c.History(ctx, key)
		for err == nil && h.Lock != nil {
			h, err = c.History(ctx, key)
		}
		if err != nil || len(h.Records) != 1 || h.Records[0].Commit != at {
			t.Errorf("%s has %+v, %v; want a commit at %d", key, h, err, at)
		}
	}
}

// awaitOnePhase returns when the regions of the prefixes no longer fall back, which they do if the
// scheduler is slow after the first transaction or a split. The client cannot commit in two phases.
func awaitOnePhase(ctx context.Context, t *testing.T, c *txnkv.Client, prefixes ...string) {
	for _, prefix := range prefixes {
		for committed := false; !committed; {
			txn, err := c.Begin()
			check(t, errors.Join(err, ctx.Err()))
			txn.SetEnable1PC(true)
			check(t, txn.Set(fmt.Append([]byte(prefix), txn.StartTS()), []byte("0")))
			committed = txn.Commit(ctx) == nil
		}
	}
}
