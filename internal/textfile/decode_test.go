package textfile

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDamagedUTF16IsRejected(t *testing.T) {
	for name, file := range map[string]string{
		"only the first half":  "\xff\xfe\n\x00\x3d\xd8a\x00",
		"only the second half": "\xfe\xff\x00\n\xde\x00\x00a",
		"an odd length":        "\xff\xfe\n\x00a",
	} {
		_, line, err := Decode([]byte(file))
		require.ErrorContains(t, err, "damaged character", name)
		require.Equal(t, 2, line, name)
	}
	for file, want := range map[string]string{"\xff\xfe\x3d\xd8\x00\xde": "\U0001f600", "\ufffd": "\ufffd", "\ufeff\ufffd": "\ufffd"} {
		text, _, err := Decode([]byte(file))
		require.NoError(t, err)
		require.Equal(t, want, string(text))
	}
}

func TestInvalidTextIsNeverReplaced(t *testing.T) {
	for name, file := range map[string]string{
		"Windows-1252":          "\nZo\xeb",
		"the same after a mark": "\ufeff\nZo\xeb",
		"UTF-16 without a mark": "\n\x00a\x00",
	} {
		_, line, err := Decode([]byte(file))
		require.ErrorContains(t, err, "save the file as UTF-8", name)
		require.Equal(t, 2, line, name)
	}
}
