package script

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDamagedUTF16IsNotReplaced(t *testing.T) {
	lines := NewLines(strings.NewReader("\xff\xfea\x00\n\x00" + "\x00\xd8b\x00\n\x00")) // the second line has half a surrogate pair
	first, err := lines.Next()
	require.NoError(t, err)
	require.Equal(t, "a", first)
	_, err = lines.Next()
	require.ErrorContains(t, err, "line 2 has a damaged character")

	text, err := NewLines(strings.NewReader("\ufffd")).Next()
	require.NoError(t, err)
	require.Equal(t, "\ufffd", text, "in UTF-8 nothing was replaced")
}
