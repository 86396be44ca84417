package base

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTimestampLayout(t *testing.T) {
	ts := ComposeTS(1_000_000_000_000, 7)
	require.Equal(t, uint64(262_144_000_000_000_007), ts)
	require.Equal(t, uint64(1_000_000_000_000), Physical(ts))
	require.Equal(t, time.Unix(1e9, 0), Time(ts))
	require.Equal(t, 4199, Time(math.MaxUint64).Year())

	require.Equal(t, ComposeTS(6, 0), ComposeTS(5, MaxLogical)+1)
	require.Equal(t, uint64(2*Millisecond), DurationTS(2999*time.Microsecond))
}

func TestKeyBounds(t *testing.T) {
	for _, c := range []struct{ key, next, prefixEnd []byte }{
		{nil, []byte{0}, nil},
		{[]byte{}, []byte{0}, nil},
		{[]byte{0}, []byte{0, 0}, []byte{1}},
		{[]byte("a/"), []byte("a/\x00"), []byte("a0")},
		{[]byte("a\xff\xff"), []byte("a\xff\xff\x00"), []byte("b")},
		{[]byte("\xff\xfe"), []byte("\xff\xfe\x00"), []byte("\xff\xff")},
		{[]byte("\xff\xff"), []byte("\xff\xff\x00"), nil},
	} {
		require.Equal(t, c.next, NextKey(c.key), "%q", c.key)
		require.Equal(t, c.prefixEnd, PrefixEnd(c.key), "%q", c.key)
	}
}

// Callers pass keys that lie within an iterator's buffer or a message.
func TestKeyBoundsShareNoMemory(t *testing.T) {
	buffer := []byte("keyvalue")
	clear(NextKey(buffer[:3]))
	clear(PrefixEnd(buffer[:3]))
	require.Equal(t, "keyvalue", string(buffer))
}
