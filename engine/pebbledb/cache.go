package pebbledb

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"
)

// usualMemtables is how many memtables exist under light writes: the current one, and one that is
// being flushed or awaits its reuse. The cache is created larger by their size.
const usualMemtables = 2

// blockCache adjusts the capacity of pebble's cache.
//
// Pebble subtracts every memtable from the capacity, including flushed ones that an iterator still
// holds. A few of those would leave nothing for blocks, and each get would then read the indexes
// and filters of its tables again.
type blockCache struct {
	*pebble.Cache

	mu       sync.Mutex
	reserved int64  // subtracted from the capacity; a negative reservation adds to it
	release  func() // ends that reservation; nil before the first
}

// reservationStep keeps a reservation well above one byte for each shard of the cache. Pebble
// takes -1 for a reservation that was already released, and panics.
const reservationStep = 64 << 10

// reserve replaces the previous reservation.
func (c *blockCache) reserve(bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	bytes = bytes / reservationStep * reservationStep
	if bytes == c.reserved {
		return
	}

	// Pebble evicts at once, so the capacity must not dip between the two reservations.
	defer c.Reserve(-int(max(-c.reserved, reservationStep)))()
	if c.release != nil {
		c.release()
	}
	c.reserved, c.release = bytes, c.Reserve(int(bytes))
}

// resizeCache leaves the blocks CacheBytes, less what CacheWithheld asks for.
func (e *Engine) resizeCache(m *pebble.Metrics) {
	// ZombieSize wraps below zero while a batch that is too large for a memtable awaits its flush.
	memtables := int64(m.MemTable.Size) + max(0, int64(m.MemTable.ZombieSize))
	unusual := max(0, memtables-usualMemtables*e.opts.memtableSize())
	e.cache.reserve(e.opts.CacheWithheld() - unusual)
}
