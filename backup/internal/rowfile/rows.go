package rowfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"iter"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/flotillakv/flotilla/kv/bulk"
)

// Head begins a file.
const Head = "flotilla rows 1\n"

// The limits of a row in a file. They are above those of the stores.
const (
	MaxKeyBytes   = 64 << 10
	MaxValueBytes = 8 << 20
)

// deadlineBit marks a time of expiry as a deadline. Earlier releases reject a number that large.
const deadlineBit = 1 << 63

// appendRow appends the form of a row in a file.
func appendRow(b []byte, row bulk.Row) []byte {
	expiry := uint64(row.Expires)
	if row.Deadline != 0 {
		expiry = deadlineBit | uint64(row.Deadline)
	}

	b = binary.AppendUvarint(b, uint64(len(row.Key)))
	b = binary.AppendUvarint(b, uint64(len(row.Value)))
	b = binary.AppendUvarint(b, expiry)
	return append(append(b, row.Key...), row.Value...)
}

// Summary identifies a set of rows.
type Summary struct {
	Keys     uint64 `json:"keys"`
	Bytes    uint64 `json:"bytes"`
	Checksum uint64 `json:"checksum,string"`
}

// Summer calculates a summary.
type Summer struct {
	Summary
	Encoded []byte // the last row, in the form that it has in a file
}

// Add counts a row.
func (s *Summer) Add(row bulk.Row) {
	s.Encoded = appendRow(s.Encoded[:0], row)
	s.Keys, s.Bytes, s.Checksum = s.Keys+1, s.Bytes+uint64(row.Size()), s.Checksum+xxhash.Sum64(s.Encoded)
}

// ErrMalformed means that a file cannot be decoded.
var ErrMalformed = errors.New("malformed rows")

// Decode returns the rows of an unsealed file, whose keys must ascend. A row is valid until the
// next one. An error is the last element.
func Decode(from io.Reader) iter.Seq2[bulk.Row, error] {
	return func(yield func(bulk.Row, error) bool) {
		r := rowReader{from: bufio.NewReaderSize(from, 64<<10)}
		head := make([]byte, len(Head))
		if _, err := io.ReadFull(r.from, head); err != nil || string(head) != Head {
			yield(bulk.Row{}, ErrMalformed)
			return
		}
		for {
			if _, err := r.from.Peek(1); err == io.EOF {
				return
			}
			if row, err := r.next(); !yield(row, err) || err != nil {
				return
			}
		}
	}
}

type rowReader struct {
	from         *bufio.Reader
	last, memory []byte
}

func (r *rowReader) next() (bulk.Row, error) {
	var numbers [3]uint64
	for i, limit := range [3]uint64{MaxKeyBytes, MaxValueBytes, math.MaxUint64} {
		n, err := binary.ReadUvarint(r.from)
		if numbers[i] = n; err != nil || n > limit {
			return bulk.Row{}, ErrMalformed
		}
	}
	keyEnd, end := int(numbers[0]), int(numbers[0]+numbers[1])
	r.memory = slices.Grow(r.memory[:0], end)[:end]
	row := bulk.Row{Key: r.memory[:keyEnd:keyEnd], Value: r.memory[keyEnd:]}
	if expiry := numbers[2]; expiry&deadlineBit != 0 {
		row.Deadline = int64(expiry &^ deadlineBit)
	} else {
		row.Expires = int64(expiry)
	}

	if _, err := io.ReadFull(r.from, r.memory); err != nil || bytes.Compare(row.Key, r.last) <= 0 {
		return bulk.Row{}, ErrMalformed
	}
	r.last = append(r.last[:0], row.Key...)
	return row, nil
}
