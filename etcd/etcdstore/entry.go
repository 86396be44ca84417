package etcdstore

import (
	"encoding/binary"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

const (
	// rowOverhead estimates the memory of a row beside its bytes.
	rowOverhead = 160

	// maxEntryBytes is above the size of a full batch that ends with the largest write.
	maxEntryBytes = 64 << 20
)

// position is a point between two entries of the journal.
type position struct {
	revision int64
	index    int64 // counts the entries; those for leases and compactions take no revision
}

// change is the new value of a row. A nil value means that the row does not exist. The previous
// value of a deleted key may be omittedValue.
type change struct {
	row, value, previous []byte
	revision             int64 // 0 unless it is the row of a key
	index                int64 // of the position before its entry; not stored
}

func (c *change) size() int {
	if isOmitted(c.previous) {
		return omittedOverhead + len(c.row)
	}
	return rowOverhead + len(c.row) + len(c.value) + len(c.previous)
}

// plainSize is the size without compression, which the events of the change take.
func (c *change) plainSize() int { return c.size() + savedBytes(c.value) + savedBytes(c.previous) }

// entry is one element of the journal. It does not change after its commit.
type entry struct {
	from, to  position
	history   client.Timestamp // the id of the history that it belongs to
	start     client.Timestamp // unique; its snapshot has exactly the entries before this one
	compacted int64
	version   byte // one of the versions in package etcdrow
	changes   []*change

	// The other fields are not stored.
	size     int // of the changes
	own      bool
	previous client.Timestamp // the start of the entry before it, if known
	encoded  []byte           // from its commit until it is pushed
	arrived  time.Time
	decoded  struct {
		sync.Once
		events []storedEvent
		err    error
	}
}

func sizeOf(entries []*entry) (size int) {
	for _, e := range entries {
		size += e.size
	}
	return size
}

var entryBodies = sync.Pool{New: func() any { return new([]byte) }}

// encode returns all stored fields but from, which is in the key. A previous value follows the new one,
// so compression leaves little more of it than the difference.
func (e *entry) encode() []byte {
	buffer := entryBodies.Get().(*[]byte)
	defer entryBodies.Put(buffer)
	*buffer = slices.Grow((*buffer)[:0], e.size)

	body := *buffer
	for _, c := range e.changes {
		body = binary.AppendUvarint(body, uint64(c.revision))
		for _, field := range [][]byte{c.row, c.value, c.previous} {
			body = append(binary.AppendUvarint(body, uint64(len(field))), field...)
		}
	}

	head := rowValue(nil, e.to.revision, int64(e.history), int64(e.start), e.compacted)
	return etcdrow.AppendCompressed(withVersion(head, e.version), body)
}

func decodeEntry(from position, encoded []byte) (*entry, error) {
	e := &entry{from: from, to: position{index: from.index + 1}, arrived: time.Now()}
	var history, start int64
	compressed, err := parseAnyVersion(encoded, &e.to.revision, &history, &start, &e.compacted)
	if err != nil {
		return nil, err
	}
	e.version, e.history, e.start = encoded[0], client.Timestamp(history), client.Timestamp(start)

	valid := e.to.revision >= from.revision && etcdrow.ParseChanges(compressed, maxEntryBytes, func(parsed etcdrow.Change) {
		c := &change{revision: parsed.Revision, row: parsed.Row, value: parsed.Value, previous: parsed.Previous, index: from.index}
		e.changes = append(e.changes, c)
		e.size += c.size()
	})
	if !valid {
		return nil, errDamaged
	}
	return e, nil
}
