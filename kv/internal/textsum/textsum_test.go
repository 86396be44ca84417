package textsum

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryChangedOrMissingByteIsNoticed(t *testing.T) {
	text := Append([]byte("123456789"))
	require.Equal(t, "123456789crc32c e3069283\n", string(text), "the check value of CRC-32C")
	body, ok := Cut(text)
	require.True(t, ok)
	require.Equal(t, "123456789", string(body))

	for i := range text {
		changed := bytes.Clone(text)
		changed[i] ^= 1
		for _, damaged := range [][]byte{changed, text[:i]} {
			_, ok := Cut(damaged)
			require.False(t, ok, "%q", damaged)
		}
	}
}
