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
func (r *recent) note(key []byte, at uint64) { raise(r.slot(key), at) }

func raise(slot *atomic.Uint64, at uint64) {
	for was := slot.Load(); was < at && !slot.CompareAndSwap(was, at); {
		was = slot.Load()
	}
}

// before reports whether all rows that this store has decided on a key are older than start.
// REQUIRES: the key is latched.
func (r *recent) before(key []byte, start uint64) bool { return r.slot(key).Load() < start }

// writers bounds the start times of the transactions that this store has given a version. A new
// pessimistic lock must know that its transaction has none on the key. After a wait behind 1,000
// others, it would step over 1,000 versions for that, while the whole queue stands still.
//
// Transactions share slots as the keys of recent do, so a bound is never too low.
type writers [recentSlots]atomic.Uint64

func (w *writers) slot(start uint64) *atomic.Uint64 {
	const spread = 0x9e3779b97f4a7c15 // Fibonacci hashing: the low bits of most timestamps are equal
	return &w[start*spread>>48%recentSlots]
}

// note records that a transaction gets versions. REQUIRES: their keys are latched.
func (w *writers) note(start uint64) { raise(w.slot(start), start) }

// lacks reports whether this store has certainly given a transaction no version on a latched key.
func (w *writers) lacks(start uint64) bool { return start > w.slot(start).Load() }
