package pebbledb_test

import (
	"context"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/pebbledb"
)

// ingestDisk calls linking when an ingestion takes a table, and reading, once, at a read of a table.
type ingestDisk struct {
	vfs.FS
	linking func()
	reading atomic.Pointer[func()]
}

func (d *ingestDisk) Link(from, to string) error {
	d.linking()
	return d.FS.Link(from, to)
}

func (d *ingestDisk) Open(name string, options ...vfs.OpenOption) (vfs.File, error) {
	file, err := d.FS.Open(name, options...)
	if err != nil || !strings.HasSuffix(name, ".sst") {
		return file, err
	}
	return ingestFile{file, d}, nil
}

type ingestFile struct {
	vfs.File
	disk *ingestDisk
}

func (f ingestFile) ReadAt(p []byte, offset int64) (int, error) {
	if reading := f.disk.reading.Swap(nil); reading != nil {
		(*reading)()
	}
	return f.File.ReadAt(p, offset)
}

// Pebble looks at the context when it waits for a block that somebody else is reading.
func TestACancelledIngestionIsNoFailure(t *testing.T) {
	t.Parallel()
	disk := &ingestDisk{FS: vfs.NewMem()}
	e := open(t, "db", pebbledb.Options{FS: disk})
	for i := range 100 { // so that the last block is not read for the engine's own rows
		put(t, e, string(rowKey(i)), strings.Repeat("v", 800))
	}
	put(t, e, "z", "v")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var reader sync.WaitGroup
	disk.linking = func() {
		slow := func() {
			cancel()
			<-time.After(50 * time.Millisecond) // for the ingestion to reach the same block
		}
		disk.reading.Store(&slow)
		reader.Go(func() {
			defer cancel()
			view := e.Snapshot()
			defer view.Close()
			it := view.Iterator(engine.Raw, engine.IterOptions{Lower: []byte("x")})
			assert.True(t, it.First())
			assert.NoError(t, it.Close())
		})
		<-ctx.Done()
	}
	rows := 0
	_, err := e.IngestRange(ctx, engine.Raw, []byte("x"), []byte("y"), func() (key, value []byte, err error) {
		if rows++; rows > 1 {
			err = io.EOF
		}
		return []byte("x"), []byte("v"), err
	})
	reader.Wait()
	require.NoError(t, err)
	require.NoError(t, e.Close())
}
