package client_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
)

func TestATransactionDeletesARange(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), startRealStore(t, "m").Client()

	for name, tc := range map[string]struct {
		options  client.TxOptions
		deleted  int
		inserted string // what remains of a key that another transaction inserts meanwhile
	}{
		"snapshot isolation": {client.TxOptions{SnapshotIsolation: true}, 3, "new"},
		"pessimistic":        {client.TxOptions{Pessimistic: true, SnapshotIsolation: true}, 3, "new"},
		"serializable":       {client.TxOptions{}, 4, "-"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, key := range bytesOf("d", "first", "n") {
				_, err := c.Txn().Delete(ctx, key)
				require.NoError(t, err)
			}
			put(ctx, t, c, "a", "1", "b", "2", "x", "3", "y", "4")

			deleted, runs := 0, 0
			require.NoError(t, c.UpdateWith(ctx, tc.options, func(tx *client.Tx) (err error) {
				set(t, tx, "before", "c")
				deleted, err = tx.DeleteRange(ctx, []byte("b"), []byte("y"))
				set(t, tx, "after", "d")

				runs++
				if runs == 1 {
					put(ctx, t, c, "n", "new")
				}
				return err
			}))
			require.Equal(t, tc.deleted, deleted)
			require.Equal(t, []string{"1", "-", "-", "after", tc.inserted, "-", "4"}, values(ctx, t, c, "a", "b", "c", "d", "n", "x", "y"))
		})
	}

	deleteAll := func(from []byte) func(*client.Tx) error {
		return func(tx *client.Tx) error {
			_, err := tx.DeleteRange(ctx, from, nil)
			return err
		}
	}
	require.ErrorContains(t, c.Update(ctx, deleteAll(nil)), "would delete all keys")
	require.ErrorContains(t, c.View(ctx, deleteAll([]byte("z"))), "read-only")
}

func TestARangeThatIsTooLargeIsNotDeletedInPart(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), startRealStore(t).Client()
	tx, err := c.Begin(ctx)
	require.NoError(t, err)
	for i := range 100_001 {
		require.NoError(t, tx.Put(fmt.Appendf(nil, "k%06d", i), nil))
	}

	_, err = tx.DeleteRange(ctx, []byte("k"), nil)
	require.ErrorContains(t, err, "DeletePrefix")
	deleted, err := tx.DeleteRange(ctx, []byte("k000001"), nil)
	require.NoError(t, err)
	require.Equal(t, 100_000, deleted)
}
