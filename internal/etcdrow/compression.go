package etcdrow

import (
	"bytes"
	"slices"
	"sync"

	"github.com/klauspost/compress/s2"
)

const (
	// LongValue is the length from which a user's value is compressed. The engine and the journal
	// compress shorter values better together with their neighbours.
	LongValue = 1 << 10

	// maxPlainBytes is above the length of any value that a row has ever held.
	maxPlainBytes = 8 << 20
)

var scratch = sync.Pool{New: func() any { return new([]byte) }}

// AppendCompressed returns a new slice with a head and an S2 block of some data.
func AppendCompressed(head, data []byte) []byte {
	buffer := scratch.Get().(*[]byte)
	defer scratch.Put(buffer)
	*buffer = slices.Grow((*buffer)[:0], len(head)+s2.MaxEncodedLen(len(data)))
	all := append(*buffer, head...)
	//lint:ignore SA1019 S2 is a part of the stored format
	block := s2.Encode(all[len(head):cap(all)], data)
	return bytes.Clone(all[:len(head)+len(block)])
}

// Compress returns the block for a user's value, or nil if that would save less than an eighth.
func Compress(value []byte) []byte {
	if len(value) < LongValue {
		return nil
	}
	if block := AppendCompressed(nil, value); len(block) <= len(value)/8*7 {
		return block
	}
	return nil
}

// PlainLength returns the length of the value in a block. An invalid block has more than any value.
func PlainLength(block []byte) int {
	if length, err := s2.DecodedLen(block); err == nil {
		return min(length, maxPlainBytes+1)
	}
	return maxPlainBytes + 1
}

// Decompress is the inverse of Compress.
func Decompress(block []byte) (value []byte, valid bool) {
	if PlainLength(block) > maxPlainBytes {
		return nil, false
	}
	value, err := s2.Decode(nil, block)
	return value, err == nil
}

// IsCompressed reports whether the value of a key's row has a block as its payload.
func IsCompressed(value []byte) bool { return len(value) > 0 && value[0] == CompressedVersion }

// MarksCompression reports whether a row is an entry of a keyspace that may have compressed values.
// Such an entry precedes the first of those values, and the journal always keeps one. The key begins
// with the prefix of its keyspace.
func MarksCompression(key, value []byte) bool {
	const prefixBytes, partBytes = 4, 8
	if len(key) != prefixBytes+JournalKeyBytes || key[0] != 'x' || key[prefixBytes] != Journal {
		return false
	}
	entry, _ := Parse(value, new(int64))
	return IsCompressed(entry) && bytes.Equal(key[len(key)-partBytes:], make([]byte, partBytes))
}
