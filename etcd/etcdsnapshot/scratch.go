package etcdsnapshot

import (
	"context"
	"fmt"
	"iter"
	"os"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/overlay"
	"github.com/flotillakv/flotilla/quantity"
)

// A Builder leaves an eighth of the disk free, up to maxReserve. A store may share the disk, and
// rejects writes when it is nearly full.
const maxReserve = 2 << 30

// TempDir returns the directory for temporary files. Unless TMPDIR names one, it prefers /var/tmp,
// because many systems keep /tmp in memory.
func TempDir() string {
	const onDisk = "/var/tmp"
	if info, err := os.Stat(onDisk); err == nil && info.IsDir() && os.Getenv("TMPDIR") == "" {
		return onDisk
	}
	return os.TempDir()
}

// checkSpace fails unless a disk has space for so many further bytes.
func checkSpace(disk vfs.DiskUsage, bytes uint64) error {
	reserve := min(disk.TotalBytes/8, maxReserve)
	if disk.AvailBytes >= bytes+reserve {
		return nil
	}

	rounded := func(n uint64) string { return quantity.Size(n).Rounded() }
	return fmt.Errorf("the disk has %s free, but at least %s more are needed, and %s must stay free",
		rounded(disk.AvailBytes), rounded(bytes), rounded(reserve))
}

// sortedRows returns the rows with a prefix. Their bytes are never reused.
func sortedRows(ctx context.Context, sorted *overlay.Overlay, prefix []byte) iter.Seq2[bulk.Row, error] {
	none := func(func(bulk.Row, error) bool) {}
	return sorted.Apply(ctx, keyspace.Range{Start: prefix, End: base.PrefixEnd(prefix)}, none)
}
