package deadlines_test

import (
	"bytes"
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/testcluster"
	"github.com/flotillakv/flotilla/tests/rig"
)

var key = []byte("key")

func put(t *testing.T, kv *client.Client, key, value string, ttl time.Duration) client.Timestamp {
	t.Helper()
	commit, err := kv.Txn().PutTTL(t.Context(), []byte(key), []byte(value), ttl)
	require.NoError(t, err)
	return commit
}

// entries scans at a given time, because any other read would tell the store of an overdue key.
func entries(t *testing.T, kv *client.Client) (all []client.Entry) {
	t.Helper()
	now, err := kv.Now(t.Context())
	require.NoError(t, err)
	require.NoError(t, kv.ViewAt(t.Context(), now, func(tx *client.Tx) error {
		all = scan(t, tx, client.Scan{})
		return nil
	}))
	return all
}

func scan(t *testing.T, tx *client.Tx, s client.Scan) (all []client.Entry) {
	t.Helper()
	for e, err := range tx.Entries(t.Context(), s) {
		require.NoError(t, err)
		all = append(all, e)
	}
	return all
}

func waitForKeys(t *testing.T, kv *client.Client, n int) {
	t.Helper()
	wait.Until(t, fmt.Sprint(n, " keys remain"), func() bool { return len(entries(t, kv)) == n })
}

func TestEveryProtocolAndEveryReadHasTheDeadline(t *testing.T) {
	t.Parallel()
	c, ctx := testcluster.Start(t), t.Context()
	deadline := time.UnixMilli(time.Now().Add(time.Hour).UnixMilli())
	want := []client.Entry{
		{Key: []byte("a"), Value: []byte{}, Deadline: deadline},
		{Key: []byte("b"), Value: []byte("plain")},
		{Key: []byte("c"), Value: bytes.Repeat([]byte("long"), 1000), Deadline: deadline.Add(time.Second)},
	}
	check := func(tx *client.Tx) {
		require.Equal(t, want, scan(t, tx, client.Scan{}))
		require.Equal(t, want[2].Deadline, scan(t, tx, client.Scan{Reverse: true, KeyOnly: true})[0].Deadline)

		one, _, err := tx.GetEntry(ctx, want[0].Key)
		require.NoError(t, err)
		several, err := tx.BatchGetEntries(ctx, [][]byte{want[1].Key, want[2].Key})
		require.NoError(t, err)
		require.Equal(t, want, append([]client.Entry{one}, several...))
	}

	for _, protocol := range []client.Protocol{client.OnePhase, client.AsyncCommit, client.TwoPhases} {
		kv := rig.Plaintext(t, c.Endpoint()).KV(client.Options{Protocol: protocol})
		writer, err := kv.Begin(ctx)
		require.NoError(t, err)
		for i, e := range want {
			require.NoError(t, writer.PutUntil(e.Key, e.Value, e.Deadline))
			want[i].Commit = 0
		}
		check(writer)
		require.NoError(t, writer.Commit(ctx))
		for i := range want {
			want[i].Commit = writer.CommitTS()
		}

		// Locking a key neither hides nor ends its deadline.
		require.NoError(t, kv.UpdateWith(ctx, client.TxOptions{Pessimistic: true}, func(tx *client.Tx) error {
			check(tx)
			_, _, err := tx.GetForUpdate(ctx, want[0].Key)
			check(tx)
			return err
		}))
		require.Equal(t, want, entries(t, kv))
	}

	c.Advance(2 * time.Hour)
	waitForKeys(t, c.Client(), 1)
}

func TestAnExpiryIsAnOrdinaryDeletion(t *testing.T) {
	t.Parallel()
	kv, ctx := testcluster.Start(t).Client(), rig.Context(t)
	const ttl = 300 * time.Millisecond
	put(t, kv, "other", "", 0)

	var watch client.Watch
	watch.From, watch.To = client.KeyRange(key)
	var began, deadline time.Time
	var commit client.Timestamp
	for e, err := range kv.Watch(ctx, watch) {
		require.NoError(t, err)
		if commit == 0 {
			began = time.Now()
			commit = put(t, kv, "key", "value", ttl)
		}
		if e.Kind == client.EventPut {
			deadline = e.Expires
		} else if e.Kind == client.EventDelete {
			require.GreaterOrEqual(t, deadline.Sub(began), ttl)
			require.False(t, e.Commit.Time().Before(deadline))
			break
		}
	}

	require.NoError(t, kv.ViewAt(ctx, commit, func(tx *client.Tx) error {
		e, _, err := tx.GetEntry(ctx, key)
		require.Equal(t, client.Entry{Key: key, Value: []byte("value"), Commit: commit, Deadline: deadline}, e)
		return err
	}))
}

func TestDeadlinesOutliveARestartAndCollection(t *testing.T) {
	t.Parallel()
	for _, engine := range []testcluster.Engine{testcluster.Badger, testcluster.Pebble} {
		c := testcluster.Start(t, testcluster.Stores(1), testcluster.OnDisk(engine), testcluster.GCLifeTime(time.Minute))
		kv := c.Client()
		for _, key := range []string{"due", "ended", "renewed"} {
			put(t, kv, key, "", time.Hour)
		}
		put(t, kv, "ended", "", 0)
		put(t, kv, "renewed", "", 3*time.Hour)
		c.Advance(30 * time.Minute)
		c.RunGC()

		store := c.Leader(key)
		c.Kill(store)
		c.Advance(time.Hour)
		c.Restart(store)
		waitForKeys(t, kv, 2)

		c.SplitTxn([]byte("f"))
		c.Advance(2 * time.Hour)
		waitForKeys(t, kv, 1)
		require.EqualValues(t, "ended", entries(t, kv)[0].Key)
	}
}

// The counter is locked all the time, and each of its versions is soon replaced.
func TestABusyCounterExpires(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t)
	kv := c.Client()
	put(t, kv, "key", "1000000000", time.Second)

	ctx, expired := context.WithCancel(rig.Context(t))
	defer expired()
	var clients sync.WaitGroup
	for range 16 {
		clients.Go(func() {
			for ctx.Err() == nil {
				sum, _, err := kv.Txn().Increment(t.Context(), key, 1)
				if !assert.NoError(t, err) || sum == 1 {
					expired()
				}
			}
		})
	}
	clients.Wait()
	require.ErrorIs(t, ctx.Err(), context.Canceled)
	require.Zero(t, entries(t, kv)[0].Deadline)
}

func TestTheLockOfADeadClientIsResolved(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t)
	start := uint64(put(t, c.Client(), "key", "", time.Hour))
	rig.Plaintext(t, c.Endpoint()).Router().AtLeader("key", func(store tikvpb.TikvClient, to *kvrpcpb.Context) error {
		response, err := store.KvPrewrite(t.Context(), &kvrpcpb.PrewriteRequest{
			Context: to, StartVersion: start, PrimaryLock: key, LockTtl: 3000,
			Mutations: []*kvrpcpb.Mutation{{Op: kvrpcpb.Op_Lock, Key: key}}, // which readers ignore
		})
		if err == nil && response.Size() > 0 {
			return fmt.Errorf("prewrite: %v", response)
		}
		return err
	})

	c.Advance(2 * time.Hour)
	waitForKeys(t, c.Client(), 0)
}

func TestADisabledKeyspaceKeepsItsKeys(t *testing.T) {
	t.Parallel()
	c, ctx := testcluster.Start(t, testcluster.Stores(1)), t.Context()
	disabled, enabled := c.Keyspace("disabled"), c.Keyspace("enabled")
	put(t, disabled, "key", "", time.Hour)
	put(t, enabled, "key", "", 2*time.Hour)

	user := rig.Plaintext(t, c.Endpoint())
	keyspaces := keyspaceadmin.New(user.Admin())
	_, _, err := keyspaces.Disable(ctx, "disabled")
	require.NoError(t, err)
	wait.Until(t, "the store knows", func() bool {
		_, _, err := disabled.Txn().Get(ctx, key)
		return err != nil
	})

	all := user.KV(client.Options{AllKeyspaces: true})
	c.Advance(3 * time.Hour)
	waitForKeys(t, enabled, 0)
	require.Len(t, entries(t, all), 1)

	_, _, err = keyspaces.Enable(ctx, "disabled")
	require.NoError(t, err)
	c.Advance(time.Minute)
	waitForKeys(t, all, 0)
}

type shiftedClock struct {
	env.Env
	by time.Duration
}

func (c shiftedClock) Now() time.Time { return c.Env.Now().Add(c.by) }

func TestOneWrongClockSetsNoEarlyDeadline(t *testing.T) {
	t.Parallel()
	for _, shift := range []struct{ store, client time.Duration }{{-time.Hour, 0}, {0, -time.Hour}, {0, time.Hour}} {
		c := rig.Start(t, rig.Options{AdjustStore: func(_ int, o *node.Options) {
			o.Host.Clock = shiftedClock{env.Real(), shift.store}
		}})
		kv := rig.Plaintext(t, c.Endpoints()...).KV(client.Options{Env: shiftedClock{env.Real(), shift.client}})
		put(t, kv, "key", "", 2*time.Hour)
		require.WithinDuration(t, time.Now().Add(2*time.Hour), entries(t, kv)[0].Deadline, time.Minute, "%+v", shift)
	}
}
