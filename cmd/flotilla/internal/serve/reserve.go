package serve

import (
	"cmp"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/quantity"
)

// pebbleReserve covers one compaction of small values, which can need 800 MiB.
const pebbleReserve = 1 << 30

// raiseReserve adapts the default of storage.reserve-space to pebble. It takes at most an eighth of
// the disk, so that a store on a small one does not begin to reject writes after an upgrade.
func raiseReserve(c *node.StorageConfig, usage func(dir string) (vfs.DiskUsage, error)) {
	if cmp.Or(node.EngineOf(c.DataDir), c.Engine) == node.Badger {
		return
	}

	dir := c.DataDir
	disk, err := usage(dir)
	for err != nil && dir != filepath.Dir(dir) { // a new store has no directory yet
		dir = filepath.Dir(dir)
		disk, err = usage(dir)
	}
	c.ReserveSpace = max(c.ReserveSpace, quantity.Size(min(pebbleReserve, disk.TotalBytes/8)))
}
