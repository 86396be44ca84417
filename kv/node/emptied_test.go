package node

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/datadir"
)

// A log that had regions and has none is refused, whoever emptied it.
func TestEmptiedLogIsRefused(t *testing.T) {
	dir := claimed(t)
	open := func() *dataDir {
		d, err := openDataDir(dir, Badger)
		require.NoError(t, err)
		t.Cleanup(d.Close)
		return d
	}
	d := open()
	require.NoError(t, d.checkLog(0), "nothing has been there yet")
	require.NoError(t, d.noteRegions(nil))
	d.Close()

	d = open()
	before := contents(t, dir)
	var damaged *datadir.Damaged
	require.ErrorAs(t, d.checkLog(0), &damaged)
	require.ErrorContains(t, damaged, "store 4")
	require.ErrorContains(t, damaged, "bring the log back")
	require.Equal(t, before, contents(t, dir))
	require.NoError(t, d.checkLog(1))
	d.Close()

	// A directory from before the mark gets it with its first opening.
	require.NoError(t, os.Remove(filepath.Join(dir, regionsFile)))
	d = open()
	require.NoError(t, d.checkLog(1))
	d.Close()
	d = open()
	require.ErrorAs(t, d.checkLog(0), &damaged)
	d.Close()

	// A store that has given up its last region, and one that has regions again.
	d = open()
	require.NoError(t, d.forgetRegions())
	require.NoError(t, d.forgetRegions())
	require.NoError(t, d.noteRegions(func() bool { return false }), "a report from before that comes late")
	d.Close()
	d = open()
	require.NoError(t, d.checkLog(0))
	require.NoError(t, d.noteRegions(nil))
	d.Close()
	d = open()
	require.ErrorAs(t, d.checkLog(0), &damaged)
	d.Close()

	require.NoError(t, os.Remove(filepath.Join(dir, identFile)))
	_, err := openDataDir(dir, Badger)
	require.ErrorAs(t, err, &damaged)
}
