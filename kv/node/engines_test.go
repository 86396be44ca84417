package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestADirectoryKnowsItsEngine(t *testing.T) {
	for _, c := range []struct{ made, asked, goos, want string }{
		{"", "", "linux", Badger},
		{"", "", "darwin", Badger},
		{"", "", "windows", Pebble},
		{"", Pebble, "linux", Pebble},
		{"", Badger, "windows", Badger},
		{Pebble, "", "linux", Pebble},
		{Badger, "", "windows", Badger},
	} {
		require.Equal(t, c.want, chooseEngine(c.made, c.asked, c.goos), "%+v", c)
	}
	require.False(t, syncsTables(Badger, "windows"))
	require.True(t, syncsTables(Pebble, "windows"))
	require.True(t, syncsTables(Badger, "linux"))

	dir := claimed(t) // with badger
	require.Equal(t, Badger, EngineOf(dir))
	d, err := openDataDir(dir, "")
	require.NoError(t, err)
	require.Equal(t, Badger, d.ident.engine)
	d.Close()
	_, err = openDataDir(dir, Pebble)
	require.ErrorAs(t, err, new(*OtherEngine))
	require.Empty(t, EngineOf(t.TempDir()))
}
