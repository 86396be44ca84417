package snap_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
)

// One wrong bit in a key ends Badger's iteration early, and without an error.
func TestNoSnapshotIsBuiltOfRowsThatDamageHides(t *testing.T) {
	dir := t.TempDir()
	e, err := badgerdb.Open(dir, badgerdb.Options{})
	require.NoError(t, err)
	defer func() { require.NoError(t, e.Close()) }()
	var b engine.Batch
	for row := range 100 {
		b.Put(engine.Raw, fmt.Appendf(bytes.Clone(regionStart), "key%03d", row), []byte("value"))
	}
	_, err = e.Write(&b)
	require.NoError(t, err)
	require.NoError(t, e.Flush(t.Context()))
	tables, err := filepath.Glob(filepath.Join(dir, "*.sst"))
	require.NoError(t, err)
	content, err := os.ReadFile(tables[0])
	require.NoError(t, err)
	table, err := os.OpenFile(tables[0], os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = table.WriteAt([]byte{0xf0}, int64(bytes.Index(content, []byte("key000"))-len(regionStart)))
	require.NoError(t, err)
	require.NoError(t, table.Close())

	m, _ := manager(t, 1)
	_, err = m.Build(t.Context(), source(key, e))
	require.ErrorAs(t, err, new(*engine.Corrupt))
}
