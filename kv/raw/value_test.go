package raw

import (
	"bytes"
	"encoding/hex"
	"errors"
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/request"
)

// The bytes of FORMAT.md. They are on disks: a change here is a new format.
func TestStoredValueGolden(t *testing.T) {
	for _, g := range []struct {
		value  string
		expiry uint64
		stored string
	}{
		{"v", 0, "1076"},
		{"", 0, "10"},
		{"v", 1700000000, "11000000006553f10076"},
		{"", math.MaxUint64, "11ffffffffffffffff"},
	} {
		stored := encodeValue(new(request.Slab), []byte(g.value), g.expiry)
		require.Equal(t, g.stored, hex.EncodeToString(stored))
		value, expiry, err := DecodeValue(stored)
		require.NoError(t, err)
		require.Equal(t, g.value, string(value))
		require.Equal(t, g.expiry, expiry)
	}
}

func FuzzDecodeValue(f *testing.F) {
	for _, s := range []string{"", "\x10", "\x10v", "\x11", "\x1112345678", "\x11123456789", "\x20v", "\x00"} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, stored []byte) {
		value, expiry, err := DecodeValue(stored)
		var corrupt *engine.Corrupt
		if errors.As(err, &corrupt) {
			return
		}
		if stored[0] == valueVersion|flagExpiry && expiry == 0 {
			return // decodable, but never written
		}
		if again := encodeValue(new(request.Slab), value, expiry); !bytes.Equal(again, stored) {
			t.Fatalf("%x decodes and encodes to %x", stored, again)
		}
	})
}
