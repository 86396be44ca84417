package badgerdb_test

import (
	"context"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// beginFlush starts a flush, and returns a function that waits for its result.
func beginFlush(ctx context.Context, t *testing.T, e *badgerdb.Engine) (result func() error) {
	done := make(chan error, 1)
	go func() { done <- e.Flush(ctx) }()
	return func() error {
		wait.Until(t, "the flush has ended", func() bool { return len(done) > 0 })
		return <-done
	}
}

// The compaction would wait for room, and all readers and writers with it.
func TestAFullDiskGetsAFlushWithoutACompaction(t *testing.T) {
	t.Parallel()
	dir, disk := t.TempDir(), &limited{FS: vfs.Default}
	disk.size.Store(1 << 40)
	e := open(t, dir, lazy.WithValues(disk)).(*badgerdb.Engine)
	defer func() { require.NoError(t, e.Close()) }()
	defer disk.size.Store(1 << 40)
	fill(t, e, "k", filledRows/4, shortValue)
	settle(t, e)
	put(t, e, "a", "its table overlaps all others")
	disk.size.Store(tableBytes(dir) + 1200<<10)
	require.NoError(t, beginFlush(t.Context(), t, e)())
	require.Equal(t, e.LastSeq(), e.DurableSeq())
}

// A drop lets compactions go on with less room, but it may then free nothing.
func TestAFullDiskKeepsAFlushWaitingWhenADropFails(t *testing.T) {
	t.Parallel()
	dir, disk := t.TempDir(), &limited{FS: vfs.Default}
	disk.size.Store(1 << 40)
	watched := &watchedDisk{FS: disk}
	e := open(t, dir, lazy.WithValues(watched)).(*badgerdb.Engine)
	defer func() { require.NoError(t, e.Close()) }()
	defer disk.size.Store(1 << 40)
	rows := fill(t, e, "m", filledRows/8, shortValue)
	settle(t, e)
	deletePrefix(t, e, "m", rows)
	disk.size.Store(tableBytes(dir) + 400<<10)

	looked, look := context.WithCancel(t.Context())
	watched.asked.Store((*func())(&look))
	ctx, cancel := context.WithCancel(t.Context())
	result := beginFlush(ctx, t, e)
	<-looked.Done()
	require.ErrorAs(t, e.DropDeadTables(t.Context()), new(*engine.NoRoom))
	time.AfterFunc(20*time.Millisecond, cancel) // a flush that goes on must get past its look at ctx
	require.ErrorIs(t, result(), context.Canceled)
}
