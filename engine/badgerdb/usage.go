package badgerdb

import (
	"hash/maphash"
	"sync/atomic"

	"github.com/flotillakv/flotilla/engine/badgerdb/blob"
)

// usage estimates how much of each value file is in use. It follows a sample of rows,
// chosen by the hash of their keys: all of them while there are few, else one in two,
// in four, and so on.
// REQUIRES of all methods but follows: Engine.writing.
type usage struct {
	seed  maphash.Seed
	mask  atomic.Uint64       // the bits that are 0 in the hashes of the keys followed
	rows  map[uint64]followed // by hash
	bytes map[uint32]int64    // of the rows, by file
	whole bool                // also rows from before begin are followed
}

type followed struct{ file, bytes uint32 }

const (
	// mostFollowed rows take about 4 MiB, and are 100 for each value file in 100 GiB.
	mostFollowed = 128 << 10

	// leastFollowed is the smallest representative sample.
	leastFollowed = mostFollowed / 4
)

// begin starts a new sample of the rows written from now on. whole means that no
// earlier rows exist, or that the caller adds them.
func (u *usage) begin(whole bool) {
	u.seed, u.rows, u.bytes, u.whole = maphash.MakeSeed(), map[uint64]followed{}, map[uint32]int64{}, whole
	u.mask.Store(0)
}

// isKnown reports whether the sample is representative. It is not after most of many
// rows were deleted.
func (u *usage) isKnown() bool {
	return u.whole && (u.mask.Load() == 0 || len(u.rows) >= leastFollowed)
}

// follows reports whether the row is in the sample.
func (u *usage) follows(key []byte) bool { return maphash.Bytes(u.seed, key)&u.mask.Load() == 0 }

// set records the location of a row's value. The zero Pointer means that it is in no value file.
func (u *usage) set(key []byte, at blob.Pointer) {
	if at.Bytes == 0 && len(u.rows) == 0 {
		return
	}
	hash := maphash.Bytes(u.seed, key)
	if hash&u.mask.Load() != 0 {
		return
	}
	u.forget(hash)
	if at.Bytes == 0 {
		return
	}
	u.rows[hash] = followed{at.File, at.Bytes}
	u.bytes[at.File] += int64(at.Bytes)
	if len(u.rows) > mostFollowed {
		u.thin()
	}
}

func (u *usage) forget(hash uint64) {
	row, ok := u.rows[hash]
	if !ok {
		return
	}
	delete(u.rows, hash)
	if u.bytes[row.file] -= int64(row.bytes); u.bytes[row.file] == 0 {
		delete(u.bytes, row.file)
	}
}

// thin halves the sample.
func (u *usage) thin() {
	u.mask.Store(u.mask.Load()<<1 | 1)
	for hash := range u.rows {
		if hash&u.mask.Load() != 0 {
			u.forget(hash)
		}
	}
}

// files returns how many bytes of each value file are in use.
func (u *usage) files() map[uint32]int64 {
	files := make(map[uint32]int64, len(u.bytes))
	for number, bytes := range u.bytes {
		files[number] = bytes * int64(u.mask.Load()+1)
	}
	return files
}
