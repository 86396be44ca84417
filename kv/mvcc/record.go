package mvcc

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"

	"github.com/flotillakv/flotilla/engine"
)

// recordVersion is the first byte of every row that this package writes. FORMAT.md draws
// the rows.
const recordVersion = 1

const sumBytes = 4

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func checksum(key, record []byte) uint32 {
	return crc32.Update(crc32.Checksum(key, castagnoli), castagnoli, record)
}

// seal appends a record's checksum. It covers the row's key, to detect a record under the
// wrong key.
func seal(key, record []byte) []byte {
	return binary.BigEndian.AppendUint32(record, checksum(key, record))
}

// corrupt returns the error for a damaged row. The message must not contain the user's key.
func corrupt(cf engine.CF, format string, args ...any) error {
	return &engine.Corrupt{Where: cf.String(), What: fmt.Sprintf(format, args...)}
}

// fields decodes the fields of a record. A missing field sets bad, and later fields read as zero.
type fields struct {
	rest []byte
	bad  bool
}

// open checks a row and returns its fields.
func open(cf engine.CF, key, stored []byte) (fields, error) {
	n := len(stored) - sumBytes
	switch {
	case n < 1:
		return fields{}, corrupt(cf, "a transaction's row of %d bytes is too short", len(stored))
	case stored[0] != recordVersion:
		return fields{}, corrupt(cf, "a transaction's row has the unknown version %d", stored[0])
	case binary.BigEndian.Uint32(stored[n:]) != checksum(key, stored[:n]):
		return fields{}, corrupt(cf, "the checksum of a transaction's row is wrong")
	}
	return fields{rest: stored[1:n]}, nil
}

func (f *fields) byte() byte {
	if len(f.rest) == 0 {
		f.bad = true
		return 0
	}
	b := f.rest[0]
	f.rest = f.rest[1:]
	return b
}

func (f *fields) number() uint64 {
	v, n := binary.Uvarint(f.rest)
	if n <= 0 {
		f.bad, f.rest = true, nil
		return 0
	}
	f.rest = f.rest[n:]
	return v
}

func (f *fields) bytes() []byte {
	n := f.number()
	if n > uint64(len(f.rest)) {
		f.bad, f.rest = true, nil
		return nil
	}
	b := f.rest[:n:n]
	f.rest = f.rest[n:]
	return b
}

// end returns an error if a field was missing or ok is false.
func (f *fields) end(cf engine.CF, ok bool) error {
	if f.bad || !ok {
		return corrupt(cf, "a transaction's row cannot be read")
	}
	return nil
}
