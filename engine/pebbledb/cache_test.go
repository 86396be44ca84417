package pebbledb_test

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/pebbledb"
)

const cacheBytes = 2 << 20

// cacheRig is an engine with memtables of half the size of its cache.
type cacheRig struct {
	engine.Engine
	t        *testing.T
	rows     int
	withheld int64
}

func newCacheRig(t *testing.T) *cacheRig {
	c := &cacheRig{t: t}
	c.Engine = open(t, "db", pebbledb.Options{
		FS: vfs.NewMem(), MemtableBytes: 2 * cacheBytes, CacheBytes: cacheBytes,
		CacheWithheld: func() int64 { return c.withheld },
	})
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	for range 6 { // memtables grow with the first writes
		c.flushMemtable()
	}
	return c
}

func (c *cacheRig) flushMemtable() {
	for range 100 {
		put(c.t, c, string(rowKey(c.rows)), string(make([]byte, 8<<10)))
		c.rows++
	}
	require.NoError(c.t, c.Flush(c.t.Context()))
}

// requireCapacity reads more rows than fit, and checks the size of the cached blocks.
func (c *cacheRig) requireCapacity(bytes int) {
	c.t.Helper()
	c.Debt()
	for i := range c.rows {
		get(c.t, c, string(rowKey(i)))
	}
	require.InDelta(c.t, bytes, c.Stats().CacheBytes, cacheBytes/8)
}

func TestMemtablesLeaveTheCacheToBlocks(t *testing.T) {
	c := newCacheRig(t)
	c.requireCapacity(cacheBytes)

	view := c.Snapshot()
	defer view.Close()
	var iterators []engine.Iterator
	for range 15 {
		iterators = append(iterators, view.Iterator(engine.Raw, engine.IterOptions{}))
		c.flushMemtable()
		c.Debt()
	}
	require.Greater(t, c.Stats().MemtableBytes, uint64(5*cacheBytes), "each iterator holds one")
	c.requireCapacity(cacheBytes)

	c.withheld = cacheBytes / 4
	c.Debt()
	require.Greater(t, c.Stats().CacheBytes, uint64(cacheBytes/2), "resizing keeps the other blocks")

	c.withheld = 0
	for _, it := range iterators {
		require.NoError(t, it.Close())
	}
	require.NoError(t, c.Engine.(*pebbledb.Engine).Settle())
	c.requireCapacity(cacheBytes)
}

func TestTheCacheGivesUpWhatIsWithheld(t *testing.T) {
	c := newCacheRig(t)
	c.requireCapacity(cacheBytes)

	c.withheld = cacheBytes / 4 * 3
	c.Debt()
	require.Less(t, c.Stats().CacheBytes, uint64(cacheBytes/3), "without waiting for reads")
	c.requireCapacity(cacheBytes / 4)

	c.withheld = 0
	c.requireCapacity(cacheBytes)
}
