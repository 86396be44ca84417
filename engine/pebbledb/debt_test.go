package pebbledb_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/pebbledb"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

// noTables is a disk on which no table is made until it is opened.
type noTables struct {
	vfs.FS
	opened chan struct{}
}

func (fs noTables) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	if strings.HasSuffix(name, ".sst") {
		<-fs.opened
	}
	return fs.FS.Create(name, category)
}

// The debt grows with what is written and not flushed, is near 1 when the first writer has to
// wait, and is gone after the flush.
func TestDebtTellsOfAStallBeforeItComes(t *testing.T) {
	disk := noTables{vfs.NewMem(), make(chan struct{})}
	e, err := pebbledb.Open("db", pebbledb.Options{FS: disk, MemtableBytes: 1 << 20})
	require.NoError(t, err)
	require.Zero(t, e.Debt())
	debts, stopped := make(chan float64, 1000), make(chan struct{})
	go func() {
		defer close(stopped)
		for i := range cap(debts) {
			var b engine.Batch
			b.Put(engine.Raw, []byte(strconv.Itoa(i)), make([]byte, 10<<10))
			if _, err := e.Write(&b); err != nil || e.Stats().Stalls > 0 {
				return
			}
			debts <- e.Debt()
		}
	}()
	wait.Until(t, "a write stalls", func() bool { return e.Stats().Stalls == 1 })
	last := 0.0
	for len(debts) > 0 {
		debt := <-debts
		require.InDelta(t, last, debt, 0.05)
		last = debt
	}
	require.Greater(t, last, 0.9)
	close(disk.opened)
	<-stopped
	require.NoError(t, e.Flush(t.Context()))
	require.Less(t, e.Debt(), 0.4) // level 0 has a table from each memtable
	require.NoError(t, e.Close())
}

func TestCompactionsScaleWithCoresAndFreeSpace(t *testing.T) {
	for _, c := range []struct {
		cores         int
		free          int64
		writing, idle int
	}{
		{1, 1 << 40, 1, 2},
		{2, 1 << 40, 1, 2},
		{8, 1 << 40, 2, 4},
		{64, 1 << 40, 8, 8},
		{64, 3500 << 20, 3, 3},
		{64, 500 << 20, 1, 2},
	} {
		disk := &sizedDisk{MemFS: vfs.NewMem()}
		disk.leave(c.free)
		e, err := pebbledb.OpenWithCores("db", pebbledb.Options{FS: disk}, c.cores)
		require.NoError(t, err)

		wait.Until(t, fmt.Sprintf("the limit of compactions is that of %+v", c), func() bool {
			put(t, e, "k", "v")
			e.Debt()
			return e.MostCompactions() == c.writing
		})

		e.Debt() // no write since the last poll
		require.Equal(t, c.idle, e.MostCompactions(), "%+v", c)
		require.NoError(t, e.Close())
	}
}

func BenchmarkDebt(b *testing.B) {
	e, err := pebbledb.Open("db", pebbledb.Options{FS: vfs.NewMem(), MemtableBytes: 1 << 20})
	require.NoError(b, err)
	for i := range 5000 {
		var batch engine.Batch
		batch.Put(engine.Raw, []byte(strconv.Itoa(i)), make([]byte, 10<<10))
		_, err := e.Write(&batch)
		require.NoError(b, err)
	}
	for b.Loop() {
		e.Debt()
	}
	require.NoError(b, e.Close())
}
