package layer

import (
	"bufio"
	"encoding/binary"
	"io"
	"iter"
	"math"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/rowfile"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

const changesHead = "flotilla changes 1\n"

// Kind says what a change does.
type Kind byte

// The kinds, as they are stored.
const (
	Put Kind = 1 + iota
	Delete
	Reset // deletes the keys in [Key, Value); an empty Value is no bound

	// expiringPut occurs only in files. It is a Put whose deadline takes the place of DeletedAt.
	expiringPut
)

// Change is an entry of a layer. The keys at some time result from the full backup and, in the
// order of the files, all changes whose Time is not later.
type Change struct {
	Kind       Kind
	Time       uint64
	DeletedAt  uint64 // of a reset: before this time, its contents may lack keys
	Key, Value []byte
	Deadline   int64 // of a put, in Unix milliseconds; 0 means none
}

// Range returns the keys of a reset.
func (c Change) Range() keyspace.Range { return keyspace.Range{Start: c.Key, End: c.Value} }

// Gap returns the times at which the keys of a reset are unknown.
func (c Change) Gap() Gap { return Gap{c.Time - 1, c.DeletedAt} }

func (c Change) valid() bool {
	if c.Time == 0 || len(c.Key) > rowfile.MaxKeyBytes || len(c.Value) > rowfile.MaxValueBytes {
		return false
	}
	if c.Deadline < 0 || c.Deadline != 0 && c.Kind != Put {
		return false
	}
	if c.Kind == Reset {
		return c.Range().Contains(c.Key)
	}
	return len(c.Key) > 0 && c.DeletedAt == 0 && (c.Kind == Put || c.Kind == Delete && len(c.Value) == 0)
}

func (c Change) appendTo(b []byte) []byte {
	kind, detail := c.Kind, c.DeletedAt
	if c.Deadline != 0 {
		kind, detail = expiringPut, uint64(c.Deadline)
	}

	for _, n := range [...]uint64{uint64(kind), c.Time, detail, uint64(len(c.Key)), uint64(len(c.Value))} {
		b = binary.AppendUvarint(b, n)
	}
	return append(append(b, c.Key...), c.Value...)
}

// decodeChanges returns the changes of an unsealed file. A change is valid until the next one. An
// error is the last element.
func decodeChanges(plain io.Reader) iter.Seq2[Change, error] {
	return func(yield func(Change, error) bool) {
		r := changeReader{from: bufio.NewReader(plain)}
		if head, _ := r.from.ReadSlice('\n'); string(head) != changesHead {
			yield(Change{}, rowfile.ErrMalformed)
			return
		}
		for {
			if _, err := r.from.Peek(1); err == io.EOF {
				return
			}
			if c, err := r.next(); !yield(c, err) || err != nil {
				return
			}
		}
	}
}

type changeReader struct {
	from   *bufio.Reader
	memory []byte
}

func (r *changeReader) next() (Change, error) {
	var numbers [5]uint64
	for i, limit := range [5]uint64{uint64(expiringPut), math.MaxUint64, math.MaxUint64, rowfile.MaxKeyBytes, rowfile.MaxValueBytes} {
		n, err := binary.ReadUvarint(r.from)
		if numbers[i] = n; err != nil || n > limit {
			return Change{}, rowfile.ErrMalformed
		}
	}
	keyEnd, end := int(numbers[3]), int(numbers[3]+numbers[4])
	r.memory = slices.Grow(r.memory[:0], end)[:end]
	c := Change{Kind: Kind(numbers[0]), Time: numbers[1], Key: r.memory[:keyEnd:keyEnd], Value: r.memory[keyEnd:]}
	if c.Kind == expiringPut && numbers[2] != 0 {
		c.Kind, c.Deadline = Put, int64(numbers[2])
	} else {
		c.DeletedAt = numbers[2]
	}

	if _, err := io.ReadFull(r.from, r.memory); err != nil || !c.valid() {
		return Change{}, rowfile.ErrMalformed
	}
	return c, nil
}
