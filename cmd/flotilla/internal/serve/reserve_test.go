package serve

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/node"
)

func TestTheDefaultReserveSuitsTheEngineAndTheDisk(t *testing.T) {
	for _, c := range []struct {
		engine     string
		disk, want uint64
	}{
		{node.Pebble, 100 << 30, 1 << 30},
		{"", 100 << 30, 1 << 30},
		{node.Pebble, 6 << 30, 768 << 20},
		{node.Pebble, 1 << 30, 512 << 20},
		{node.Badger, 100 << 30, 512 << 20},
	} {
		storage := node.DefaultConfig().Storage
		storage.Engine, storage.DataDir = c.engine, filepath.Join(t.TempDir(), "not", "created")
		raiseReserve(&storage, func(dir string) (vfs.DiskUsage, error) {
			if _, err := os.Stat(dir); err != nil {
				return vfs.DiskUsage{}, err
			}
			return vfs.DiskUsage{TotalBytes: c.disk}, nil
		})
		require.EqualValues(t, c.want, storage.ReserveSpace, c)
	}
}
