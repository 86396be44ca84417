package testcluster_test

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// sendTo sends a request to the leader of a key until the answer has no region error.
func sendTo[A interface{ GetRegionError() *errorpb.Error }](c *collected, key []byte,
	call func(tikvpb.TikvClient, *kvrpcpb.Context) (A, error)) (answer A) {
	ctx := c.t.Context()
	s, err := scheduler.New(ctx, []string{c.Endpoint()}, scheduler.Options{})
	require.NoError(c.t, err)
	defer s.Close()
	wait.Until(c.t, "the key's leader is known", func() bool {
		r, err := s.GetRegion(ctx, mvcc.EncodeKey(key))
		if err != nil || r.Leader == nil {
			return false
		}
		store, err := s.GetStore(ctx, r.Leader.StoreId)
		if err != nil {
			return false
		}
		conn, err := grpc.NewClient("passthrough:///"+store.Address, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return false
		}
		defer func() { _ = conn.Close() }()
		answer, err = call(tikvpb.NewTikvClient(conn), &kvrpcpb.Context{RegionId: r.Meta.Id, RegionEpoch: r.Meta.RegionEpoch, Peer: r.Leader})
		return err == nil && answer.GetRegionError() == nil
	})
	return answer
}

// client-rust's cleanup commits an async commit at the largest minimum of the secondary locks. The
// primary lock rejects that time. A secondary key in another region has accepted it, so the
// transaction is committed, and its primary lock must not stop garbage collection.
func TestPrimaryLockEndsAfterASecondaryCommittedTooEarly(t *testing.T) {
	c := startCollected(t)
	ctx, primary, secondary := t.Context(), []byte("a"), []byte("z")
	start := uint64(c.write("a", "old"))
	c.SplitTxn([]byte("m"))
	lock := func(key []byte) uint64 {
		now, err := c.Client().Now(ctx)
		require.NoError(t, err)
		a := sendTo(c, key, func(store tikvpb.TikvClient, to *kvrpcpb.Context) (*kvrpcpb.PrewriteResponse, error) {
			return store.KvPrewrite(ctx, &kvrpcpb.PrewriteRequest{
				Context: to, Mutations: []*kvrpcpb.Mutation{{Key: key, Value: []byte("new")}}, PrimaryLock: primary, StartVersion: start,
				LockTtl: 3000, UseAsyncCommit: true, Secondaries: [][]byte{secondary}, MinCommitTs: uint64(now) + 1,
			})
		})
		require.Empty(t, a.Errors)
		return a.MinCommitTs
	}
	early := lock(secondary)
	c.Advance(time.Second)
	late := lock(primary)
	require.Less(t, early, late)
	resolve := func(key []byte, named ...[]byte) *kvrpcpb.KeyError {
		return sendTo(c, key, func(store tikvpb.TikvClient, to *kvrpcpb.Context) (*kvrpcpb.ResolveLockResponse, error) {
			return store.KvResolveLock(ctx, &kvrpcpb.ResolveLockRequest{Context: to, TxnInfos: []*kvrpcpb.TxnInfo{{Txn: start, Status: early}}, Keys: named})
		}).Error
	}
	want := &kvrpcpb.CommitTsExpired{StartTs: start, AttemptedCommitTs: early, Key: primary, MinCommitTs: late}
	require.Equal(t, want, resolve(primary).GetCommitTsExpired())
	require.Nil(t, resolve(secondary))
	require.Equal(t, want, resolve(primary, primary).GetCommitTsExpired())

	_, err := c.Client().Internal().EndLocks(ctx, client.Timestamp(start), client.Timestamp(start))
	require.NoError(t, err)
	for _, key := range [][]byte{primary, secondary} {
		a := sendTo(c, key, func(store tikvpb.TikvClient, to *kvrpcpb.Context) (*kvrpcpb.GetResponse, error) {
			return store.KvGet(ctx, &kvrpcpb.GetRequest{Context: to, Key: key, Version: late, NeedCommitTs: true})
		})
		require.Nil(t, a.Error)
		require.Equal(t, "new", string(a.Value))
		require.Equal(t, early, a.CommitTs)
	}
}

// The first commit of a cluster needs a timestamp of the scheduler. A store waits a second for it,
// so a loaded machine may need another attempt with a new cluster.
func TestFirstCommitTakesOneRound(t *testing.T) {
	for name, onePhase := range map[string]bool{"one phase": true, "async": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for range 5 {
				start, commit, took := firstCommit(t, onePhase)
				if commit != 0 || took < time.Second {
					require.Greater(t, commit, start)
					return
				}
			}
			t.Fatal("the stores always wait in vain")
		})
	}
}

// firstCommit sends the first prewrite to a new cluster. commit is 0 if it falls back.
func firstCommit(t *testing.T, onePhase bool) (start, commit uint64, took time.Duration) {
	c := &collected{Cluster: testcluster.Start(t), t: t}
	defer c.Close()
	ctx, key := t.Context(), []byte("k")
	now, err := c.Client().Now(ctx)
	require.NoError(t, err)
	began := time.Now()
	a := sendTo(c, key, func(store tikvpb.TikvClient, to *kvrpcpb.Context) (*kvrpcpb.PrewriteResponse, error) {
		return store.KvPrewrite(ctx, &kvrpcpb.PrewriteRequest{
			Context: to, Mutations: []*kvrpcpb.Mutation{{Key: key}}, PrimaryLock: key, StartVersion: uint64(now),
			LockTtl: 3000, UseAsyncCommit: true, TryOnePc: onePhase, MaxCommitTs: 1 << 62,
		})
	})
	require.Empty(t, a.Errors)
	return uint64(now), a.OnePcCommitTs + a.MinCommitTs, time.Since(began)
}
