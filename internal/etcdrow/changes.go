package etcdrow

import (
	"encoding/binary"

	"github.com/klauspost/compress/s2"
)

// Change is the change of one row in an entry of the journal. A nil value means a missing row.
type Change struct {
	Revision             int64
	Row, Value, Previous []byte
}

// ParseChanges visits the changes in the payload of an entry, which may take up to maxBytes.
func ParseChanges(payload []byte, maxBytes int, visit func(Change)) (valid bool) {
	if size, err := s2.DecodedLen(payload); err != nil || size > maxBytes {
		return false
	}
	body, err := s2.Decode(nil, payload)
	if err != nil {
		return false
	}

	for len(body) > 0 {
		var c Change
		if body, valid = c.parse(body); !valid {
			return false
		}
		visit(c)
	}
	return true
}

func (c *Change) parse(body []byte) (rest []byte, valid bool) {
	revision, n := binary.Uvarint(body)
	if n <= 0 {
		return nil, false
	}
	c.Revision, body = int64(revision), body[n:]

	for _, field := range []*[]byte{&c.Row, &c.Value, &c.Previous} {
		length, n := binary.Uvarint(body)
		if n <= 0 || length > uint64(len(body)-n) {
			return nil, false
		}

		body = body[n:]
		if length > 0 {
			*field, body = body[:length:length], body[length:]
		}
	}
	return body, c.Row != nil
}
