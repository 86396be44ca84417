package txn

import (
	"hash/crc32"
	"sync/atomic"
)

// recent bounds the newest commit or rollback that this store has decided on each key. Most
// prewrites find that it is older than their transaction, and need no seek in the engine, which
// would be the larger part of their cost.
//
// Keys share slots, so a bound may be too high, but never too low. It says nothing about what
// other leaders have written; the settler knows a bound for that.
type recent [recentSlots]atomic.Uint64

// With 100,000 keys written per second and transactions of 50 ms, one prewrite in 13 seeks in vain.
const recentSlots = 1 << 16

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (r *recent) slot(key []byte) *atomic.Uint64 {
	return &r[crc32.Checksum(key, castagnoli)%recentSlots]
}

// note records that a key gets a row with this time. REQUIRES: the key is latched.
func (r *recent) note(key []byte, at uint64) {
	slot := r.slot(key)
	for was := slot.Load(); was < at && !slot.CompareAndSwap(was, at); {
		was = slot.Load()
	}
}

// before reports whether all rows that this store has decided on a key are older than start.
// REQUIRES: the key is latched.
func (r *recent) before(key []byte, start uint64) bool { return r.slot(key).Load() < start }
