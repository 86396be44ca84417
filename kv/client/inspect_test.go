package client_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/driver"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// noCommitTime never gives a timestamp to a context that is marked with it. A transaction
// that commits with such a context keeps its locks, and its heartbeats go on.
type noCommitTime struct{ driver.Locator }

func (l noCommitTime) Timestamp(ctx context.Context) (uint64, error) {
	if ctx.Value(noCommitTime{}) != nil {
		<-ctx.Done()
		return 0, ctx.Err()
	}
	return l.Locator.(driver.Timestamps).Timestamp(ctx)
}

// holdLocks returns when a transaction has locked the keys. abort makes it roll back.
func holdLocks(t *testing.T, cluster *testcluster.Cluster, keys ...string) (start client.Timestamp, abort func()) {
	s, err := scheduler.New(t.Context(), []string{cluster.Endpoint()}, scheduler.Options{})
	require.NoError(t, err)
	t.Cleanup(s.Close)
	c := client.New(noCommitTime{client.Scheduler(s)}, client.Options{Protocol: client.TwoPhases})
	t.Cleanup(c.Close)
	tx, err := c.Begin(t.Context())
	require.NoError(t, err)
	for _, key := range keys {
		require.NoError(t, tx.Delete([]byte(key)))
	}
	ctx, abort := context.WithCancel(t.Context())
	go func() { _ = tx.Commit(context.WithValue(ctx, noCommitTime{}, true)) }() // ends with ctx
	wait.Until(t, "all keys are locked", func() bool {
		held := 0
		for l, err := range cluster.Client().Locks(ctx, nil, nil, tx.StartTS()) {
			if err == nil && l.Start == tx.StartTS() {
				held++
			}
		}
		return held == len(keys)
	})
	return tx.StartTS(), abort
}

func TestLocksAreListedOnceAcrossPagesAndRegions(t *testing.T) {
	cluster := testcluster.Start(t, testcluster.Stores(1))
	var keys []string
	for i := range 900 {
		keys = append(keys, fmt.Sprintf("k%03d", i))
	}
	cluster.SplitTxn([]byte("a"), []byte("k256"), []byte("k800"), []byte("x")) // one region holds exactly a page
	older, _ := holdLocks(t, cluster, keys...)
	newer, _ := holdLocks(t, cluster, "z")
	list := func(from, to string, upTo client.Timestamp) (found []string) {
		for l, err := range cluster.Client().Locks(t.Context(), []byte(from), []byte(to), upTo) {
			require.NoError(t, err)
			if l.Start == older {
				require.Equal(t, "k000", string(l.Primary))
			}
			found = append(found, string(l.Key))
		}
		return found
	}
	require.Equal(t, keys, list("", "", older))
	require.Equal(t, []string{"k899", "z"}, list("k899", "", newer))
	require.Equal(t, keys[100:801], list("k100", "k801", newer))
	require.Equal(t, keys[:256], list("", "k256", newer))
	require.Empty(t, list("", "", older-1))
	require.Empty(t, list("k5", "k4", newer))
	for range cluster.Client().Locks(t.Context(), nil, nil, newer) {
		break // the iterator must not continue
	}
}

func TestHistoryShowsEveryRecordAndChangesNothing(t *testing.T) {
	cluster := testcluster.Start(t, testcluster.Stores(1))
	c, key := cluster.Client(), []byte("key")
	var want []client.Record
	for _, value := range [][]byte{[]byte("short"), []byte(strings.Repeat("long", 500)), {}, nil} {
		tx, err := c.Begin(t.Context())
		require.NoError(t, err)
		effect := client.EffectPut
		if value == nil {
			effect = client.EffectDelete
			require.NoError(t, tx.Delete(key))
		} else {
			require.NoError(t, tx.Put(key, value))
		}
		require.NoError(t, tx.Commit(t.Context()))
		want = append([]client.Record{{Effect: effect, Start: tx.StartTS(), Commit: tx.CommitTS(), Value: value}}, want...)
	}
	start, abort := holdLocks(t, cluster, "first", "key")
	cluster.Advance(5 * time.Minute) // no round of garbage collection is due, which would end the lock
	for range 2 {
		h, err := c.History(t.Context(), key)
		require.NoError(t, err)
		require.Equal(t, want, h.Records)
		require.NotNil(t, h.Lock)
		require.WithinRange(t, h.Lock.Expires, start.Time().Add(3*time.Second), start.Time().Add(time.Minute))
		require.Equal(t, client.Lock{Key: key, Primary: []byte("first"), Start: start, Effect: client.EffectDelete, Expires: h.Lock.Expires}, *h.Lock)
	}

	abort()
	var h client.History
	wait.Until(t, "the lock is gone", func() bool {
		var err error
		h, err = c.History(t.Context(), key)
		return err == nil && h.Lock == nil
	})
	require.Equal(t, append([]client.Record{{Effect: client.EffectRollback, Start: start}}, want...), h.Records)

	h, err := c.History(t.Context(), []byte("never written"))
	require.NoError(t, err)
	require.Zero(t, h)
}

func TestARawClusterHasNoHistoryAndNoLocks(t *testing.T) {
	cluster := testcluster.Start(t, testcluster.Stores(1))
	cluster.SplitRaw([]byte("m"))
	c := cluster.Client()
	require.NoError(t, c.Put(t.Context(), []byte("key"), nil))
	_, err := c.History(t.Context(), []byte("key"))
	require.ErrorContains(t, err, "this cluster holds raw keys")
	err = nil
	for _, err = range c.Locks(t.Context(), nil, nil, 1) {
	}
	require.ErrorContains(t, err, "this cluster holds raw keys")
}
