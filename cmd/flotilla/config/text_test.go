package config_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/config"
)

func TestDamagedUTF16IsRejected(t *testing.T) {
	for name, file := range map[string]string{
		"only the first half":  "\xff\xfe\n\x00\x3d\xd8a\x00",
		"only the second half": "\xfe\xff\x00\n\xde\x00\x00a",
		"an odd length":        "\xff\xfe\n\x00a",
	} {
		_, line, err := config.Decode([]byte(file))
		require.ErrorContains(t, err, "damaged character", name)
		require.Equal(t, 2, line, name)
	}
	for file, want := range map[string]string{"\xff\xfe\x3d\xd8\x00\xde": "\U0001f600", "\ufffd": "\ufffd"} {
		text, _, err := config.Decode([]byte(file))
		require.NoError(t, err)
		require.Equal(t, want, string(text))
	}
}
