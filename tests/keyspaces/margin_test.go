package keyspaces

import (
	"encoding/hex"
	"errors"
	"fmt"
	"testing"
	"time"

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

func TestCatalogFullKeyspaceAdmitsRenewals(t *testing.T) {
	c, ctx := startCatalogRig(t, 1, nil), t.Context()
	kv := c.create(keyspaceadmin.CreateRequest{Name: "shop", Kind: "both", Quota: keyspaceadmin.Quota{Bytes: 4 << 20}})
	value, large := make([]byte, 15_000), make([]byte, 1<<20)
	putTxn := func(key string, value []byte, ttl time.Duration) error {
		_, err := kv.Txn().PutTTL(ctx, []byte(key), value, ttl)
		return err
	}
	puts := map[string]func(key string, value []byte, ttl time.Duration) error{
		"transactional": putTxn,
		"raw": func(key string, value []byte, ttl time.Duration) error {
			return kv.PutTTL(ctx, []byte(key), value, ttl)
		},
		"batch": func(key string, value []byte, ttl time.Duration) error {
			return kv.BatchPut(ctx, []client.Pair{{Key: []byte(key), Value: value}}, ttl)
		},
		"swap": func(key string, value []byte, ttl time.Duration) error {
			_, err := kv.CompareAndSwap(ctx, []byte(key), value, value, ttl)
			return err
		},
	}
	for _, put := range puts {
		require.NoError(t, errors.Join(put("session", value, time.Hour), put("permanent", value, 0)))
	}
	require.NoError(t, putTxn("large", large, time.Hour))
	for i := range 4 {
		if err := putTxn(fmt.Sprint("file", i), large, 0); err != nil {
			require.ErrorIs(t, err, client.ErrKeyspaceFull)
		}
	}
	wait.Until(t, "it is full", func() bool { return errors.Is(putTxn("permanent", value, 0), client.ErrKeyspaceFull) })

	added := 0
	for putTxn(fmt.Sprint("lock", added), value, time.Hour) == nil {
		added++
		require.Less(t, added*len(value), 1<<19, "new keys that expire get half of the margin")
	}
	require.Positive(t, added)

	for name, put := range puts {
		require.NoError(t, put("session", value, time.Hour), name)
		require.ErrorIs(t, put("session", append(value, 0), time.Hour), client.ErrKeyspaceFull, name)
		require.ErrorIs(t, put("session", value, 0), client.ErrKeyspaceFull, name)
		require.ErrorIs(t, put("permanent", value, time.Hour), client.ErrKeyspaceFull, name)
		require.ErrorIs(t, put("new", value, time.Hour), client.ErrKeyspaceFull, name)
	}

	renewed := 0
	for putTxn("large", large, time.Hour) == nil {
		renewed++
		require.Less(t, renewed, 30, "the rate of renewals is limited")
	}
	require.Positive(t, renewed)
}
