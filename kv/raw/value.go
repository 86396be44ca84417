package raw

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/request"
)

// The first byte of a stored value, see FORMAT.md.
const (
	valueVersion = 0x10
	flagExpiry   = 0x01
)

// expiringHead is the length of the first byte and the expiry.
const expiringHead = 9

// encodeValue wraps a user's value, in memory from the slab. An expiry of 0 is
// none.
func encodeValue(memory *request.Slab, value []byte, expiry uint64) []byte {
	if expiry == 0 {
		stored := memory.Take(1 + len(value))
		stored[0] = valueVersion
		copy(stored[1:], value)
		return stored
	}
	stored := memory.Take(expiringHead + len(value))
	stored[0] = valueVersion | flagExpiry
	binary.BigEndian.PutUint64(stored[1:], expiry)
	copy(stored[expiringHead:], value)
	return stored
}

// DecodeValue unwraps a stored value. The result shares its memory. The expiry is a Unix second, or 0.
func DecodeValue(stored []byte) (value []byte, expiry uint64, err error) {
	switch {
	case len(stored) >= 1 && stored[0] == valueVersion:
		return stored[1:], 0, nil
	case len(stored) >= expiringHead && stored[0] == valueVersion|flagExpiry:
		return stored[expiringHead:], binary.BigEndian.Uint64(stored[1:]), nil
	}
	what := "raw value is empty"
	if len(stored) > 0 {
		what = fmt.Sprintf("raw value of %d bytes has the unknown head %#02x", len(stored), stored[0])
	}
	return nil, 0, &engine.Corrupt{Where: engine.Raw.String(), What: what}
}

// expiryOf returns the expiry of a stored value. It returns never for a value without one, and
// for one that it cannot decode.
func expiryOf(stored []byte) uint64 {
	if len(stored) < expiringHead || stored[0] != valueVersion|flagExpiry {
		return never
	}
	return cmp.Or(binary.BigEndian.Uint64(stored[1:]), never)
}

// clock is the Unix second at which a request is served. It is fixed for the request, so
// that its rows expire consistently.
type clock uint64

func clockAt(t time.Time) clock { return clock(max(t.Unix(), 0)) }

// expired reports whether a value with this expiry has expired.
func (c clock) expired(expiry uint64) bool { return expiry != 0 && expiry <= uint64(c) }

// left returns the seconds until an expiry that has not passed, or 0 for none.
func (c clock) left(expiry uint64) uint64 {
	if expiry == 0 {
		return 0
	}
	return expiry - uint64(c)
}

// expiry returns the expiry time for a ttl in seconds, or 0 (never) for a ttl of 0.
func (c clock) expiry(ttl uint64) uint64 {
	if ttl == 0 {
		return 0
	}
	return uint64(c) + ttl // cannot overflow: ttl is at most MaxTTL
}
