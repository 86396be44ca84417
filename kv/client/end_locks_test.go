package client_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// abandonAsync leaves the locks of an async commit of the keys, except on the missing ones. Each
// lock has a later minimum commit timestamp than the one before, and commit is the last.
func (f *fakeCluster) abandonAsync(keys []string, missing ...string) (start, commit uint64) {
	start = f.abandon(keys[0], keys...)
	f.mu.Lock()
	defer f.mu.Unlock()
	primary := f.row(keys[0]).lock
	for i, k := range keys {
		f.clock++
		f.row(k).lock.async, f.row(k).lock.minCommit = true, f.clock
		if i > 0 {
			primary.secondaries = append(primary.secondaries, []byte(k))
		}
	}
	for _, k := range missing {
		f.row(k).lock = nil
	}
	return start, f.clock
}

func TestEndLocksWhileRegionsSplitAndMerge(t *testing.T) {
	ctx, seed := withTimeout(t), rand.Uint64()
	t.Logf("seed %d", seed)
	rnd := rand.New(rand.NewPCG(seed, 0)) // guarded by f.mu
	const count = 2000
	key := func(i int) string { return fmt.Sprintf("k%04d", i) }
	f := newFake(t, 2, encoded(key(256)), encoded(key(300)), encoded(key(1500)))
	var keys [2][]string
	for i := range count {
		keys[i%2] = append(keys[i%2], key(i))
	}
	committed := f.abandon(keys[0][0], keys[0]...)
	f.row(keys[0][0]).commit(committed + 1)
	f.clock++
	dead := f.abandon(keys[1][0], keys[1]...)
	newer := f.abandon("z", "z")
	resolves, changes := 0, 0
	f.before = func(command any) *errorpb.Error {
		switch q := command.(type) {
		case *kvrpcpb.ResolveLockRequest:
			resolves++
		case *kvrpcpb.ScanLockRequest:
			require.Equal(t, dead, q.MaxVersion)
			cut := encoded(key(rnd.IntN(count)))
			switch changes++; {
			case changes > 12:
			case rnd.IntN(2) == 0 && len(f.regions) > 1:
				f.join(rnd.IntN(len(f.regions) - 1))
			case !slices.ContainsFunc(f.regions, startsAt(cut)):
				f.cut(cut)
			}
		}
		return nil
	}
	spared, err := f.client(client.Options{}).Internal().EndLocks(ctx, client.Timestamp(dead), client.Timestamp(dead))
	require.NoError(t, err)
	require.Zero(t, spared)
	require.Equal(t, 1, f.locks())
	require.True(t, f.row("z").holds(newer))
	for i := range count / 2 {
		require.Equal(t, committed+1, f.row(keys[0][i]).committed(committed))
		require.Empty(t, f.row(keys[1][i]).versions)
	}
	require.Less(t, resolves, count/10, "a request ends many locks")
}

func TestEndLocksSparesOnlyYoungLiveTransactions(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 2, encoded("m"))
	c := f.client(client.Options{})
	whole, commit := f.abandonAsync([]string{"a", "n"})
	f.abandonAsync([]string{"b", "o"}, "o")
	old := f.abandon("c", "c", "p")
	early := f.abandon("d", "q") // its primary lock is on its way
	young := f.abandon("e", "e", "r")
	f.row("e").lock.ttl = 30 * ttl // a heartbeat
	end := func() uint64 {
		spared, err := c.Internal().EndLocks(ctx, client.Timestamp(young), client.Timestamp(old))
		require.NoError(t, err)
		return uint64(spared)
	}
	require.Equal(t, early, end())
	require.Equal(t, 3, f.locks())
	require.Equal(t, []uint64{commit, commit}, []uint64{f.row("a").committed(whole), f.row("n").committed(whole)})
	require.Equal(t, []string{"-", "-", "-", "-"}, values(ctx, t, c, "b", "o", "c", "p"))
	f.clock += (ttl + 59_000) << 18
	require.Equal(t, early, end(), "a busy store or an election may delay the primary lock")
	require.Equal(t, 3, f.locks())
	f.clock += 2000 << 18
	require.Equal(t, young, end())
	require.Equal(t, 2, f.locks())
	f.clock += 30 * ttl << 18
	require.Zero(t, end())
	require.Zero(t, f.locks())
}

// EndLocks succeeds only if every request has.
func TestEndLocksReportsWhatItCannotDo(t *testing.T) {
	for _, failing := range []any{&kvrpcpb.ScanLockRequest{}, &kvrpcpb.CheckTxnStatusRequest{}, &kvrpcpb.CheckSecondaryLocksRequest{}, &kvrpcpb.ResolveLockRequest{}} {
		f := newFake(t, 1, encoded("m"))
		start, _ := f.abandonAsync([]string{"a", "z"})
		f.before = func(command any) *errorpb.Error {
			if fmt.Sprintf("%T", command) == fmt.Sprintf("%T", failing) {
				return busy(command)
			}
			return nil
		}
		c := f.client(client.Options{Env: hasty{env.Real()}, Budget: 20 * time.Millisecond})
		_, err := c.Internal().EndLocks(withTimeout(t), client.Timestamp(start), client.Timestamp(start))
		require.ErrorAs(t, err, new(*client.Unavailable), "%T", failing)
	}
	_, err := newFake(t, 1, "raw").client(client.Options{}).Internal().EndLocks(withTimeout(t), 1, 1)
	require.ErrorContains(t, err, "bounded by raw keys")
}

func TestEndLocksInACluster(t *testing.T) {
	t.Parallel()
	cluster := testcluster.Start(t, testcluster.Stores(1))
	cluster.SplitTxn([]byte("k"), []byte("x"))
	older, _ := holdLocks(t, cluster, "a", "l", "z")
	newer, _ := holdLocks(t, cluster, "b", "y")
	spared, err := cluster.Client().Internal().EndLocks(t.Context(), newer, older)
	require.NoError(t, err)
	require.Equal(t, newer, spared)
	var left []string
	for l, err := range cluster.Client().Locks(t.Context(), nil, nil, newer) {
		require.NoError(t, err)
		left = append(left, string(l.Key))
	}
	require.Equal(t, []string{"b", "y"}, left)
}

func TestReadsBelowTheSafePointAreTooOld(t *testing.T) {
	ctx, f := withTimeout(t), newFake(t, 1)
	c := f.client(client.Options{})
	f.floor = f.clock
	requests := 0
	f.before = func(any) *errorpb.Error { requests++; return nil }
	err := c.ViewAt(ctx, client.Timestamp(f.floor-1), func(tx *client.Tx) error {
		_, err := tx.BatchGet(ctx, [][]byte{[]byte("a"), []byte("b")})
		return err
	})
	require.ErrorIs(t, err, client.ErrTooOld)
	require.ErrorAs(t, err, new(*client.Refused))
	require.Equal(t, 1, requests, "fewer keys do not help")
	require.NotErrorIs(t, &client.Refused{Reason: "another reason"}, client.ErrTooOld)
}

// A client that breaks the protocol must not stop garbage collection.
func TestEndLocksThatNameDifferentPrimaries(t *testing.T) {
	f := newFake(t, 1)
	start := f.abandon("b", "a", "b")
	f.row("b").lock.primary = "c"
	_, err := f.client(client.Options{}).Internal().EndLocks(withTimeout(t), client.Timestamp(start), client.Timestamp(start))
	require.NoError(t, err)
	require.Zero(t, f.locks())
}
