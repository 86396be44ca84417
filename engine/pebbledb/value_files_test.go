package pebbledb_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/pebbledb"
)

// Whatever happens to a value file, a read returns the value or reports damage, and the engine runs on.
func TestDamagedValueFileFailsOnlyItsReads(t *testing.T) {
	dir, value := t.TempDir(), strings.Repeat("v", 1<<10)
	e := open(t, dir, pebbledb.Options{})
	put(t, e, "long", value)
	put(t, e, "short", "v")
	require.NoError(t, e.Close())
	names, err := filepath.Glob(filepath.Join(dir, "*.blob"))
	require.NoError(t, err)
	require.Len(t, names, 1)
	sound, err := os.ReadFile(names[0])
	require.NoError(t, err)

	damages := map[string][]byte{"missing": nil, "empty": {}, "cut short": sound[:len(sound)-1], "zeroed": make([]byte, len(sound))}
	for at := len(sound) - 1; at > len(sound)-100; at -= 3 { // the footer and the index
		flipped := bytes.Clone(sound)
		flipped[at] ^= 1 << (at % 8)
		damages[fmt.Sprint("flipped at ", at)] = flipped
	}
	for what, content := range damages {
		require.NoError(t, os.WriteFile(names[0], sound, 0o644))
		e := open(t, dir, pebbledb.Options{ReadOnly: true})
		require.NoError(t, os.WriteFile(names[0], content, 0o644))
		if content == nil {
			require.NoError(t, os.Remove(names[0]))
		}
		view := e.Snapshot()
		_, _, err := view.Get(engine.Raw, []byte("long"))
		require.ErrorAs(t, err, new(*engine.Corrupt), what)
		it := view.Iterator(engine.Raw, engine.IterOptions{})
		require.True(t, it.First(), what)
		_, err = it.Value()
		require.ErrorAs(t, errors.Join(err, it.Close()), new(*engine.Corrupt), what)
		view.Close()
		require.Equal(t, "v", get(t, e, "short"), what)
		require.NoError(t, e.Close(), what)
	}

	require.NoError(t, os.WriteFile(names[0], sound[:len(sound)-1], 0o644))
	e = open(t, dir, pebbledb.Options{OnFatal: func(err error) { t.Error(err) }})
	view := e.Snapshot()
	_, _, err = view.Get(engine.Raw, []byte("long"))
	require.ErrorContains(t, err, filepath.Base(names[0]))
	view.Close()
	put(t, e, "long", value)
	require.Equal(t, value, get(t, e, "long"))
	require.NoError(t, e.Close())
}
