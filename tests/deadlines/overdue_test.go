package deadlines_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/testcluster"
)

// putOverdue writes the key with a deadline of an hour ago, as an outage would leave it.
func putOverdue(t *testing.T, kv *client.Client) {
	t.Helper()
	require.NoError(t, kv.Update(t.Context(), func(tx *client.Tx) error {
		return tx.PutUntil(key, []byte("old"), time.Now().Add(-time.Hour))
	}))
}

// stillExists reads at a given time, which shows an overdue key.
func stillExists(t *testing.T, kv *client.Client) (found bool) {
	t.Helper()
	now, err := kv.Now(t.Context())
	require.NoError(t, err)
	require.NoError(t, kv.ViewAt(t.Context(), now, func(tx *client.Tx) (err error) {
		_, found, err = tx.Get(t.Context(), key)
		return err
	}))
	return found
}

// beginWithOverdueKey returns a transaction whose snapshot has an overdue key.
func beginWithOverdueKey(t *testing.T, kv *client.Client, o client.TxOptions) (tx *client.Tx) {
	t.Helper()
	wait.Until(t, "a transaction has begun before the deletion", func() bool {
		putOverdue(t, kv)
		var err error
		tx, err = kv.BeginWith(t.Context(), o)
		require.NoError(t, err)
		return stillExists(t, kv)
	})
	return tx
}

func TestNoReadOfThePresentReturnsAnOverdueKey(t *testing.T) {
	t.Parallel()
	kv, ctx := testcluster.Start(t).Client(), t.Context()

	for name, sees := range map[string]func(*client.Tx) (bool, error){
		"get": func(tx *client.Tx) (bool, error) {
			_, found, err := tx.Get(ctx, key)
			return found, err
		},
		"batch get": func(tx *client.Tx) (bool, error) {
			values, err := tx.BatchGet(ctx, [][]byte{key})
			return err == nil && values[0] != nil, err
		},
		"scan": func(tx *client.Tx) (bool, error) {
			for _, err := range tx.Range(ctx, client.Scan{}) {
				return err == nil, err
			}
			return false, nil
		},
	} {
		tx := beginWithOverdueKey(t, kv, client.TxOptions{})
		seen, err := sees(tx)
		require.NoError(t, err, name)
		require.False(t, seen, name)
		require.NoError(t, kv.ViewAt(ctx, tx.StartTS(), func(past *client.Tx) (err error) {
			seen, err = sees(past)
			return err
		}))
		require.False(t, seen, "%s has hidden a key of its snapshot", name)

		tx = beginWithOverdueKey(t, kv, client.TxOptions{})
		_, _, err = tx.Get(ctx, []byte("other"))
		require.NoError(t, err)
		_, err = sees(tx)
		require.ErrorIs(t, err, client.ErrConflict, "%s has left the snapshot of an earlier read", name)
	}

	putOverdue(t, kv)
	_, found, err := kv.Txn().GetLatest(ctx, key)
	require.NoError(t, err)
	require.False(t, found)
}

func TestAScanBeginsAgainIfALaterRegionHasAnOverdueKey(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t)
	kv := c.Client()
	put(t, kv, "first", "", 0)
	c.SplitTxn(key)

	for range 3 { // the deletion may precede a scan
		putOverdue(t, kv)
		pairs, err := kv.Scan(t.Context(), client.Scan{})
		require.NoError(t, err)
		require.Len(t, pairs, 1)
	}
}

func TestNoWriteDependsOnAnOverdueKey(t *testing.T) {
	t.Parallel()
	kv, ctx := testcluster.Start(t).Client(), t.Context()

	putOverdue(t, kv)
	_, err := kv.Txn().PutIf(ctx, key, 0, []byte("new"), 0)
	require.NoError(t, err)

	putOverdue(t, kv)
	sum, _, err := kv.Txn().Increment(ctx, key, 1)
	require.NoError(t, err)
	require.EqualValues(t, 1, sum)

	for _, o := range []client.TxOptions{{}, {Pessimistic: true}} {
		putOverdue(t, kv)
		require.NoError(t, kv.UpdateWith(ctx, o, func(tx *client.Tx) error {
			if _, _, err := tx.Get(ctx, []byte("other")); err != nil {
				return err
			}
			_, found, err := tx.Get(ctx, key)
			require.False(t, found)
			return err
		}))
	}
}
