package upgrade_test

import (
	"bytes"
	"fmt"
	"io"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/pebbledb"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/tests/process"
)

// Compression has no feature level, so the last release must serve rows from compressed files.
func TestTheReleaseReadsCompressedFiles(t *testing.T) {
	t.Parallel()
	const rows, valueBytes = 200, 8 << 10
	keyOf := func(i int) []byte { return fmt.Appendf(nil, "key%05d", i) }
	valueOf := func(i int) []byte { return bytes.Repeat(keyOf(i), valueBytes/8) }

	c, _, dir := startWith(t, process.ClusterOptions{Binary: released(t), Stores: 1, Engine: "pebble"})
	ctx, store := within(t, 2*time.Minute), c.Stores[0]
	kv, err := client.Dial(ctx, c.Endpoints(), nil, client.Options{RawOnly: true})
	require.NoError(t, err)
	defer kv.Close()
	for i := range rows {
		require.NoError(t, kv.Put(ctx, keyOf(i), valueOf(i)))
	}

	require.NoError(t, store.Stop(30*time.Second))
	rewritten, diskBytes := rewriteRawRows(t, filepath.Join(dir, "store-1", "data"))
	require.Equal(t, rows, rewritten)
	require.Less(t, diskBytes, uint64(rows*valueBytes/4))
	require.NoError(t, store.Restart())
	require.NoError(t, store.WaitReady(ctx))

	pairs, err := kv.Scan(ctx, client.Scan{From: keyOf(0), To: keyOf(rows), Limit: rows})
	require.NoError(t, err)
	require.Len(t, pairs, rows)
	for i, pair := range pairs {
		require.True(t, bytes.Equal(valueOf(i), pair.Value), "row %d", i)
	}
}

// rewriteRawRows stores the raw rows of a stopped store again, with the engine of this checkout:
// one half in a value file, and the other in a table.
func rewriteRawRows(t *testing.T, dir string) (rows int, diskBytes uint64) {
	e, err := pebbledb.Open(dir, pebbledb.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, e.Close()) }()

	var pairs []client.Pair
	view := e.Snapshot()
	it := view.Iterator(engine.Raw, engine.IterOptions{})
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		require.NoError(t, err)
		pairs = append(pairs, client.Pair{Key: bytes.Clone(it.Key()), Value: bytes.Clone(value)})
	}
	require.NoError(t, it.Close())
	view.Close()

	_, err = e.DeleteRange(engine.Raw, nil, nil)
	require.NoError(t, err)
	require.NoError(t, e.Compact(t.Context()))

	_, err = e.IngestRange(t.Context(), engine.Raw, nil, nil, func() (key, value []byte, err error) {
		if rows == len(pairs)/2 {
			return nil, nil, io.EOF
		}
		pair := pairs[rows]
		rows++
		return pair.Key, pair.Value, nil
	})
	require.NoError(t, err)

	var batch engine.Batch
	for _, pair := range pairs[rows:] {
		batch.Put(engine.Raw, pair.Key, pair.Value)
	}
	_, err = e.Write(&batch)
	require.NoError(t, err)
	require.NoError(t, e.Flush(t.Context()))
	return len(pairs), e.Stats().DiskBytes
}
