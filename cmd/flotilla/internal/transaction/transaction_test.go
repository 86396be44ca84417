package transaction_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/transaction"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestAWriteCommitsAlthoughItsKeyAlwaysChanges(t *testing.T) {
	c, ctx, key := testcluster.Start(t, testcluster.Stores(1)).Client(), t.Context(), []byte("counter")
	_, err := transaction.Runner{Client: c}.Write(ctx, func(a *transaction.Attempt) error {
		if _, _, err := c.Txn().Increment(ctx, key, 1); err != nil {
			return err
		}
		return a.Put(key, []byte("0"), 0)
	})
	require.NoError(t, err)

	value, _, err := c.Txn().Get(ctx, key)
	require.NoError(t, err)
	require.Equal(t, "0", string(value))
}
