package badgerdb

import (
	"encoding/binary"
	"hash/crc32"

	"github.com/flotillakv/flotilla/engine"
)

// A stored value is an envelope: a kind, a checksum, the payload. The checksum
// covers kind, stored key and payload, so a value that turns up under another
// key is as wrong as one with a flipped bit.
const (
	kindWhole  = 1 // the payload is the value
	kindPieces = 2 // the payload says how long the value is and in how many pieces
	kindPiece  = 3 // the payload is a piece
	kindApart  = 4 // the payload says where in the value files the envelope is

	envelopeBytes = 1 + 4
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func appendEnvelope(buf []byte, kind byte, storedKey, payload []byte) []byte {
	start := len(buf)
	buf = append(buf, kind, 0, 0, 0, 0)
	buf = append(buf, payload...)
	binary.BigEndian.PutUint32(buf[start+1:], checksum(kind, storedKey, payload))
	return buf
}

// openEnvelope checks a stored value and returns its kind and payload.
func openEnvelope(storedKey, stored []byte) (kind byte, payload []byte, err error) {
	if len(stored) < envelopeBytes {
		return 0, nil, corrupt(storedKey, "a value is too short")
	}
	kind, payload = stored[0], stored[envelopeBytes:]
	if binary.BigEndian.Uint32(stored[1:]) != checksum(kind, storedKey, payload) {
		return 0, nil, corrupt(storedKey, "the checksum of a value does not match")
	}
	return kind, payload, nil
}

// lengthOf returns the length of the user's value for the bytes stored in a table.
func lengthOf(storedKey, stored []byte) (int, error) {
	kind, payload, err := openEnvelope(storedKey, stored)
	if err != nil {
		return 0, err
	}
	switch kind {
	case kindPieces:
		p, err := parsePieces(storedKey, payload)
		return p.bytes, err
	case kindApart:
		at, err := parseApart(storedKey, payload)
		return int(at.Bytes) - envelopeBytes, err
	}
	return len(payload), nil
}

func checksum(kind byte, storedKey, payload []byte) uint32 {
	sum := crc32.Update(uint32(kind), castagnoli, storedKey)
	return crc32.Update(sum, castagnoli, payload)
}

// pieces is the payload of kindPieces.
type pieces struct{ bytes, count int }

func (p pieces) append(buf []byte) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(buf, uint64(p.bytes)), uint64(p.count))
}

func parsePieces(storedKey, payload []byte) (pieces, error) {
	bytes, n := binary.Uvarint(payload)
	count, m := binary.Uvarint(payload[max(n, 0):])
	if n <= 0 || m <= 0 || n+m != len(payload) || count == 0 || bytes < count || bytes > maxValueBytes {
		return pieces{}, corrupt(storedKey, "the description of a long value is invalid")
	}
	return pieces{bytes: int(bytes), count: int(count)}, nil
}

// maxValueBytes exceeds every batch limit; a longer description is damage.
const maxValueBytes = 1 << 30

func corrupt(storedKey []byte, what string) error {
	where := "the engine's own records"
	if len(storedKey) > 0 {
		if cf := engine.CF(storedKey[0] &^ pieceSpace); cf.Valid() {
			where = "family " + cf.String()
		}
	}
	return &engine.Corrupt{Where: where, What: what}
}
