package keyspaces

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
)

func TestAPrefixCanBeTypedAsItIsShown(t *testing.T) {
	for _, prefix := range []string{"app/", "vol1\xfd", `a\xfd`, "hex:00", `\"`, `"\`, "a ", "\x1b[2J\n", "\u202e", "é\xff"} {
		shown := showPrefix([]byte(prefix))
		require.True(t, command.PlainText(shown), shown)
		var typed prefixFlag
		require.NoError(t, typed.Set(shown))
		require.Equal(t, prefix, string(typed))
		key, err := command.ParseBytes(shown)
		require.NoError(t, err)
		require.Equal(t, prefix, string(key))
	}
}
