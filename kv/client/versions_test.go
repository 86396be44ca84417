package client_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

func TestEveryReadTellsWhenItsKeyWasCommitted(t *testing.T) {
	t.Parallel()
	ctx, c, key := t.Context(), startRealStore(t).Client(), []byte("k")
	commit, err := c.Txn().Put(ctx, key, []byte("v"))
	require.NoError(t, err)

	latest, _, err := c.Txn().GetLatestEntry(ctx, key)
	require.NoError(t, err)
	require.Equal(t, commit, latest.Commit)

	commits := func(tx *client.Tx) (all []client.Timestamp) {
		e, _, err := tx.GetEntry(ctx, key)
		require.NoError(t, err)
		batch, err := tx.BatchGetEntries(ctx, bytesOf("k", "missing"))
		require.NoError(t, err)
		require.Zero(t, batch[1].Commit)

		all = append(all, e.Commit, batch[0].Commit)
		for e, err := range tx.Entries(ctx, client.Scan{From: key, KeyOnly: true}) {
			require.NoError(t, err)
			all = append(all, e.Commit)
		}
		return all
	}

	tx, err := c.BeginWith(ctx, client.TxOptions{Pessimistic: true, SnapshotIsolation: true})
	require.NoError(t, err)
	require.Equal(t, []client.Timestamp{commit, commit, commit}, commits(tx))

	newer, err := c.Txn().Put(ctx, key, []byte("v"))
	require.NoError(t, err)
	lock(t, tx, "k")
	require.Equal(t, []client.Timestamp{newer, newer, newer}, commits(tx))

	set(t, tx, "own", "k")
	require.Equal(t, []client.Timestamp{0, 0, 0}, commits(tx))
	require.NoError(t, tx.Rollback(ctx))
}

func TestAConditionalWriteSeesAValueThatChangedBack(t *testing.T) {
	t.Parallel()
	ctx, keys, key := t.Context(), startRealStore(t).Client().Txn(), []byte("k")
	first, err := keys.PutIf(ctx, key, 0, []byte("a"), 0)
	require.NoError(t, err)
	second, err := keys.PutIf(ctx, key, first, []byte("a"), 0)
	require.NoError(t, err)

	for _, stale := range []client.Timestamp{0, first} {
		_, err = keys.PutIf(ctx, key, stale, []byte("b"), 0)
		require.ErrorIs(t, err, client.ErrChanged)
		_, err = keys.DeleteIf(ctx, key, stale)
		require.ErrorIs(t, err, client.ErrChanged)
	}
	e, _, err := keys.GetEntry(ctx, key)
	require.NoError(t, err)
	require.Equal(t, client.Entry{Key: key, Value: []byte("a"), Commit: second}, e)

	_, err = keys.DeleteIf(ctx, key, second)
	require.NoError(t, err)
	_, err = keys.PutIf(ctx, key, second, []byte("b"), 0)
	require.ErrorIs(t, err, client.ErrChanged)
}

func TestAConditionalWriteFailsWithoutACommitTimestamp(t *testing.T) {
	t.Parallel()
	s := startRealStore(t)
	put(t.Context(), t, s.Client(), "k", "v")
	c := s.relay(t, client.Options{})
	c.hook = func(ctx context.Context, q *request) (*response, error) {
		if get := q.GetGet(); get != nil {
			get.NeedCommitTs = false // as if the store did not know the field
		}
		return s.call(ctx, q)
	}

	_, err := c.Txn().PutIf(t.Context(), []byte("k"), 0, nil, 0)
	require.ErrorAs(t, err, new(*client.Refused))
}
