package client

import "encoding/binary"

// maxChunk is the size at which the chunks of a keyList stop growing.
const maxChunk = 64 << 10

// keyList holds copies of keys, in the order in which they were added. The zero value is empty.
//
// A scan adds every key that it returns, so adding must cost next to nothing. Each key follows its
// length in a chunk of bytes, which is never copied, and has no pointers for the garbage collector.
type keyList struct {
	full         [][]byte // the chunks before the current one
	current      []byte
	count, bytes int
}

func (l *keyList) add(key []byte) {
	if size := binary.MaxVarintLen32 + len(key); size > cap(l.current)-len(l.current) {
		if len(l.current) > 0 {
			l.full = append(l.full, l.current)
		}
		l.current = make([]byte, 0, max(size, min(2*cap(l.current), maxChunk)))
	}

	l.current = append(binary.AppendUvarint(l.current, uint64(len(key))), key...)
	l.count++
	l.bytes += len(key)
}

// all yields the keys, which the caller must not change.
func (l *keyList) all(yield func([]byte) bool) {
	for i := range len(l.full) + 1 {
		chunk := l.current
		if i < len(l.full) {
			chunk = l.full[i]
		}

		for len(chunk) > 0 {
			length, start := binary.Uvarint(chunk)
			end := start + int(length)
			if !yield(chunk[start:end:end]) {
				return
			}
			chunk = chunk[end:]
		}
	}
}
