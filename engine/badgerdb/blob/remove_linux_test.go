package blob_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine/badgerdb/blob"
)

// oneFile returns files of which the first holds 10 MiB, and its path.
func oneFile(t *testing.T) (*blob.Files, string) {
	dir := t.TempDir()
	f, err := blob.Open(vfs.Default, dir, 1)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, f.Close()) })
	stage(t, f, strings.Repeat("v", 10<<20))
	require.NoError(t, f.Write())
	return f, filepath.Join(dir, "000001"+blob.Suffix)
}

func TestARemovedFileIsFreedInSteps(t *testing.T) {
	f, path := oneFile(t)
	watched, err := os.Open(path)
	require.NoError(t, err)
	defer watched.Close()
	var sizes []int64
	require.NoError(t, f.Remove([]uint32{1}, func() {
		require.NoFileExists(t, path)
		info, err := watched.Stat()
		require.NoError(t, err)
		sizes = append(sizes, info.Size()>>20)
	}))
	require.Equal(t, []int64{6, 2}, sizes)
}

func TestAHardLinkToARemovedFileStaysWhole(t *testing.T) {
	f, path := oneFile(t)
	require.NoError(t, os.Link(path, path+".backup"))
	require.NoError(t, f.Remove([]uint32{1}, func() {}))
	require.NoFileExists(t, path)
	info, err := os.Stat(path + ".backup")
	require.NoError(t, err)
	require.EqualValues(t, 10<<20, info.Size())
}
