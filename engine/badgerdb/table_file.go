package badgerdb

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"sync"

	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/pb"
	"github.com/dgraph-io/badger/v4/table"
	"github.com/dgraph-io/badger/v4/y"
	"github.com/pkg/errors"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/engine"
)

// Badger writes a checksum after every block of a table, but does not compare it when it reads.
// It can be told to, but its iterators then take a mismatch for the end of the table. So this file
// reads tables itself:
//
//	table    = block... index indexLength(4) checksum checksumLength(4)
//	block    = entry... entryOffset(4)... entries(4) checksum checksumLength(4)
//	entry    = sharedKeyLength(2) ownKeyLength(2) ownKey meta(2) expiry(uvarint) value
//
// Offsets and key lengths are in the machine's byte order, the other numbers big endian. An entry
// shares the beginning of its key with the first entry of its block.

// tableFile is a table that is open for checking.
type tableFile struct {
	*os.File
	size    int64
	index   *fb.TableIndex
	cleared *cleared
	buffers *tableBuffers
}

type tableBuffers struct{ index, blocks []byte }

var tableBufferPool = sync.Pool{New: func() any { return new(tableBuffers) }}

// readAtOnce is how many bytes of blocks are read with one call.
const readAtOnce = 256 << 10

// blockRange is the blocks of a table from first to last, both included.
type blockRange struct{ first, last int }

var allBlocks = blockRange{0, math.MaxInt}

// checkTable returns *engine.Corrupt if damage may hide rows or tombstones of a table.
func (e *Engine) checkTable(id uint64) error {
	return e.withTable(id, func(t tableFile) error { return t.check(allBlocks) })
}

// withTable opens a table, verifies its index, and calls check. A table that was deleted meanwhile
// has no damage.
func (e *Engine) withTable(id uint64, check func(tableFile) error) error {
	file, err := os.Open(table.NewFilename(id, e.dir))
	if os.IsNotExist(err) {
		return nil
	} else if err != nil {
		return errors.Wrap(err, "check a table")
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return errors.Wrap(err, "check a table")
	}
	t := tableFile{File: file, size: info.Size(), cleared: &e.cleared, buffers: tableBufferPool.Get().(*tableBuffers)}
	defer tableBufferPool.Put(t.buffers)

	if t.index, err = t.readIndex(); err == nil {
		err = check(t)
	}
	if err == nil {
		return nil
	}
	if info, statErr := file.Stat(); statErr == nil && info.Size() == 0 { // Badger truncates before it removes
		return nil
	}
	return err
}

// blocksOf returns the blocks that an iteration over the stored keys in [from, to) depends on, in
// either direction. There is always at least one. Nil bounds are open.
func (t tableFile) blocksOf(from, to []byte) blockRange {
	var b fb.BlockOffset
	firstAfter := func(key []byte) int {
		return sort.Search(t.index.OffsetsLength(), func(i int) bool {
			t.index.Offsets(&b, i)
			return y.CompareKeys(b.KeyBytes(), key) > 0
		})
	}

	blocks := allBlocks
	if from != nil {
		blocks.first = max(0, firstAfter(y.KeyWithTs(from, math.MaxUint64))-1)
	}
	if to != nil {
		blocks.last = firstAfter(y.KeyWithTs(to, 0)) // an iteration learns of its end in that block
	}
	return blocks
}

// keysOf is the inverse of blocksOf: it returns the keys whose reads depend on some blocks. At the
// ends of the table, these reach as far as widest.
func (t tableFile) keysOf(blocks blockRange, widest span) span {
	keys := widest
	if blocks.first > 0 {
		keys.first = bytes.Clone(firstKey(t.index, blocks.first-1))
	}
	if blocks.last < t.lastBlock() {
		keys.last = bytes.Clone(firstKey(t.index, blocks.last+1))
	}
	return keys
}

func (t tableFile) lastBlock() int { return t.index.OffsetsLength() - 1 }

func (t tableFile) check(blocks blockRange) error {
	_, err := t.damagedRuns(blocks)
	return err
}

// damagedRuns returns the runs of blocks whose damage may hide rows or tombstones, together with
// *engine.Corrupt if there are any.
func (t tableFile) damagedRuns(blocks blockRange) (runs []blockRange, err error) {
	var b fb.BlockOffset
	last := min(blocks.last, t.lastBlock())
	t.index.Offsets(&b, last)
	end := int64(b.Offset()) + int64(b.Len())

	var read []byte // the blocks from the current one on
	for i := blocks.first; i <= last; i++ {
		t.index.Offsets(&b, i)
		at, n := int64(b.Offset()), int64(b.Len())
		if int64(len(read)) < n {
			if read, err = t.read(&t.buffers.blocks, at, max(n, min(readAtOnce, end-at))); err != nil {
				return nil, err
			}
		}

		switch {
		case hidesNothing(read[:n]) || t.isCleared(t.index, i, read[:n]):
		case len(runs) > 0 && runs[len(runs)-1].last == i-1:
			runs[len(runs)-1].last = i
		default:
			runs = append(runs, blockRange{i, i})
		}
		read = read[n:]
	}

	if len(runs) > 0 {
		return runs, t.corrupt("the checksum of a block does not match")
	}
	return nil, nil
}

// isCleared reports whether a damaged block lies in a range whose rows have all been deleted since.
// That must hold for the keys that it had, which the index bounds, and for those that it has now.
// The deletion misses a row whose version is too high, and in a compaction its tombstones miss the
// rows that are out of order, so the block must have neither.
func (t tableFile) isCleared(index *fb.TableIndex, number int, block []byte) bool {
	data, _, _ := cutChecksum(block)
	entries, ok := parseEntries(data)
	if !ok || number+1 == index.OffsetsLength() {
		return false
	}
	var keys [][]byte
	for _, entry := range entries {
		if y.ParseTs(entry.key) > index.MaxVersion() {
			return false
		}
		keys = append(keys, y.ParseKey(entry.key))
	}
	keys = append(keys, firstKey(index, number+1))
	previous, ok := t.keyBefore(index, number)
	if !ok || bytes.Compare(previous, keys[0]) > 0 || !slices.IsSortedFunc(keys, bytes.Compare) {
		return false
	}
	return t.cleared.holds(append(keys, firstKey(index, number)), index.MaxVersion())
}

// firstKey returns the key with which a block began when it was written.
func firstKey(index *fb.TableIndex, number int) []byte {
	var b fb.BlockOffset
	index.Offsets(&b, number)
	return y.ParseKey(b.KeyBytes())
}

// keyBefore returns the last key before a block, or the table's first key for its first block.
func (t tableFile) keyBefore(index *fb.TableIndex, number int) (key []byte, ok bool) {
	if number == 0 {
		return firstKey(index, 0), true
	}
	var b fb.BlockOffset
	index.Offsets(&b, number-1)
	block, err := t.read(new([]byte), int64(b.Offset()), int64(b.Len()))
	data, _, _ := cutChecksum(block)
	entries, ok := parseEntries(data)
	if err != nil || !ok {
		return nil, false
	}
	return y.ParseKey(entries[len(entries)-1].key), true
}

// mostChecksumBytes is more than the length of an encoded checksum.
const mostChecksumBytes = 32

func (t tableFile) readIndex() (*fb.TableIndex, error) {
	n := min(t.size, 4+mostChecksumBytes+4)
	footer, err := t.read(&t.buffers.index, t.size-n, n)
	if err != nil {
		return nil, err
	}
	rest, sum, ok := cutChecksum(footer)
	if !ok || len(rest) < 4 {
		return nil, t.corrupt("the footer is invalid")
	}
	end, length := t.size-int64(len(footer)-len(rest))-4, int64(binary.BigEndian.Uint32(rest[len(rest)-4:]))
	if length == 0 || length > end {
		return nil, t.corrupt("the footer is invalid")
	}
	index, err := t.read(&t.buffers.index, end-length, length)
	if err != nil {
		return nil, err
	}
	if crc32.Checksum(index, castagnoli) != sum {
		return nil, t.corrupt("the checksum of the index does not match")
	}
	return fb.GetRootAsTableIndex(index, 0), nil
}

func (t tableFile) read(buf *[]byte, at, n int64) ([]byte, error) {
	*buf = slices.Grow((*buf)[:0], int(n))[:n]
	_, err := t.ReadAt(*buf, at)
	return *buf, errors.Wrap(err, "check a table")
}

func (t tableFile) corrupt(what string) error {
	return &engine.Corrupt{Where: "table " + filepath.Base(t.Name()), What: what}
}

// cutChecksum splits the checksum and its length off the end of data.
func cutChecksum(data []byte) (rest []byte, sum uint32, ok bool) {
	end := len(data) - 4
	if end < 0 || int64(binary.BigEndian.Uint32(data[end:])) > int64(end) {
		return nil, 0, false
	}
	start := end - int(binary.BigEndian.Uint32(data[end:]))
	var checksum pb.Checksum
	if proto.Unmarshal(data[start:end], &checksum) != nil || checksum.Algo != pb.Checksum_CRC32C {
		return nil, 0, false
	}
	return data[:start], uint32(checksum.Sum), true
}

// hidesNothing reports whether a block is intact, or damaged only within one value. Such a row
// stays where it is, and every read of it fails, also after a compaction has copied it.
func hidesNothing(block []byte) bool {
	data, sum, ok := cutChecksum(block)
	if !ok || len(data) == 0 {
		return false
	}
	mismatch := crc32.Checksum(data, castagnoli) ^ sum
	return mismatch == 0 || explainedByValue(data, mismatch)
}

// explainedByValue reports whether the damage of one value accounts for the whole mismatch of a
// block's checksum.
//
// A CRC is linear: wrong bits change it by an amount that depends only on those bits and on their
// distance from the end. If all of them are in a payload, the block's mismatch therefore equals
// the mismatch of that value's own checksum, carried over the rest of the block. Wrong bits in a
// key change both checksums too, but from different distances.
func explainedByValue(data []byte, mismatch uint32) bool {
	entries, _ := parseEntries(data)
	return slices.ContainsFunc(entries, func(e blockEntry) bool {
		if len(e.stored) < envelopeBytes {
			return false
		}
		own := binary.BigEndian.Uint32(e.stored[1:]) ^ checksum(e.stored[0], y.ParseKey(e.key), e.stored[envelopeBytes:])
		return ^crc32.Update(^own, castagnoli, make([]byte, len(data)-e.end)) == mismatch
	})
}

// blockEntry is an entry of a block. Its key ends in its version.
type blockEntry struct {
	key, stored []byte
	end         int // in the block
}

// parseEntries returns the entries of a block without its checksum.
func parseEntries(data []byte) (entries []blockEntry, ok bool) {
	if len(data) < 4 {
		return nil, false
	}
	count := int64(binary.BigEndian.Uint32(data[len(data)-4:]))
	offsets := int64(len(data)) - 4 - 4*count
	if offsets < 0 {
		return nil, false
	}
	var base []byte
	for i := range count {
		start, end := int64(binary.NativeEndian.Uint32(data[offsets+4*i:])), offsets
		if i+1 < count {
			end = int64(binary.NativeEndian.Uint32(data[offsets+4*(i+1):]))
		}
		if start > end || end > offsets {
			return nil, false
		}
		key, stored, ok := parseEntry(data[start:end], base)
		if !ok {
			return nil, false
		}
		if i == 0 {
			base = key
		}
		entries = append(entries, blockEntry{key, stored, int(end)})
	}
	return entries, count > 0
}

// parseEntry returns the key, with its version, and the stored value of a block's entry.
func parseEntry(entry, base []byte) (key, stored []byte, ok bool) {
	const header, meta = 4, 2
	if len(entry) < header {
		return nil, nil, false
	}
	shared, own := int(binary.NativeEndian.Uint16(entry)), int(binary.NativeEndian.Uint16(entry[2:]))
	if shared > len(base) || shared+own <= versionBytes || header+own+meta > len(entry) {
		return nil, nil, false
	}
	rest := entry[header+own+meta:]
	_, n := binary.Uvarint(rest)
	return slices.Concat(base[:shared], entry[header:header+own]), rest[max(n, 0):], n > 0
}
