package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestADirectoryKnowsItsEngine(t *testing.T) {
	require.Equal(t, Pebble, chooseEngine("", ""))
	require.Equal(t, Badger, chooseEngine("", Badger))
	require.Equal(t, Badger, chooseEngine(Badger, ""))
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
