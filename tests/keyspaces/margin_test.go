package keyspaces

import (
	"encoding/hex"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func TestCatalogFullKeyspaceAdmitsDeletionsWithinAMargin(t *testing.T) {
	const margin, valueBytes = 1 << 20, 15_000
	c, ctx := startCatalogRig(t, 1, nil), t.Context()
	kv := c.dial("")
	c.commit(kv, "vol/a")
	c.create(keyspaceadmin.CreateRequest{Name: "vol", Prefix: []byte("vol/"), Quota: keyspaceadmin.Quota{Bytes: 1000}})
	_, _, err := c.api.SplitRegions(ctx, []string{hex.EncodeToString(mvcc.EncodeKey([]byte("vol/m")))})
	require.NoError(t, err)

	write := func(put string, deletes ...string) error {
		return kv.Update(ctx, func(tx *client.Tx) error {
			for _, key := range deletes {
				require.NoError(t, tx.Delete([]byte(key)))
			}
			return tx.Put([]byte(put), make([]byte, valueBytes))
		})
	}
	wait.Until(t, "it is full", func() bool { return errors.Is(write("vol/a"), client.ErrKeyspaceFull) })

	require.NoError(t, write("vol/a", "vol/z"), "the deletion is in another region than the primary key")
	require.NoError(t, write("vol/z", "vol/a"), "the put is in another region than the primary key")
	written := 2 * valueBytes
	for write("vol/a", "vol/b") == nil {
		written += valueBytes
		require.LessOrEqual(t, written, margin)
	}
	require.Greater(t, written, margin/2)
	require.ErrorIs(t, write("vol/a", "vol/b"), client.ErrKeyspaceFull)
	require.NoError(t, kv.Update(ctx, func(tx *client.Tx) error { return tx.Delete([]byte("vol/a")) }))
}
