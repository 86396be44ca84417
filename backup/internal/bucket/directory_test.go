package bucket

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/errcode"
)

func TestOnlyAWriteCreatesPrivateFiles(t *testing.T) {
	root := filepath.Join(t.TempDir(), "backups")
	b := open(t, root)
	require.Empty(t, listing(t, b, ""))
	require.NoError(t, b.Delete(t.Context(), "a/1"))
	require.NoDirExists(t, root)

	put(t, b, "a/1")
	require.NoError(t, b.Create(t.Context(), "a/2", nil))
	if runtime.GOOS == "windows" {
		return
	}
	modes := make(map[string]fs.FileMode)
	require.NoError(t, fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, _ error) error {
		info, err := entry.Info()
		modes[name] = info.Mode().Perm()
		return err
	}))
	require.Equal(t, map[string]fs.FileMode{".": 0o700, "a": 0o700, "a/1": 0o600, "a/2": 0o600}, modes)
}

func TestEmptiedDirectoriesAreRemoved(t *testing.T) {
	b := open(t, t.TempDir())
	put(t, b, "a/deep/1", "b/1", "b/2")
	require.NoError(t, b.Delete(t.Context(), "a/deep/1"))
	require.NoError(t, b.Delete(t.Context(), "b/1"))
	require.Equal(t, []string{"b/"}, listing(t, b, ""))
}

func TestTemporaryFilesOfAKilledProcessAreRemoved(t *testing.T) {
	root := t.TempDir()
	left := filepath.Join(root, tempPrefix+"123")
	for _, change := range []func(Bucket) error{
		func(b Bucket) error { return b.Delete(t.Context(), "a/1") },
		func(b Bucket) error { return b.Put(t.Context(), "a/1", nil) },
	} {
		require.NoError(t, os.WriteFile(left, []byte("half"), 0o600))
		b := open(t, root)
		require.Empty(t, listing(t, b, ""))
		require.FileExists(t, left, "reading changes nothing")
		require.NoError(t, change(b))
		require.NoFileExists(t, left)
	}
}

func TestAWriteSurvivesTheStartOfAnotherProcess(t *testing.T) {
	root := t.TempDir()
	b, other := open(t, root), open(t, root)
	b.(*directory).link = func(from, to string) error {
		put(t, other, "b/1")
		return os.Link(from, to)
	}
	require.NoError(t, b.Create(t.Context(), "a/1", []byte("a")))
	requireObject(t, b, "a/1", []byte("a"))
}

func TestErrorsOfADirectory(t *testing.T) {
	root := t.TempDir()
	d := open(t, root).(*directory)
	failing := func(cause error) error {
		return d.write(t.Context(), "a", nil, func(_, _ string) error { return &fs.PathError{Op: "write", Path: "a", Err: cause} })
	}
	requireProblem(t, failing(noSpace[0]), errcode.DiskFull, root+" is full", "prune")
	requireProblem(t, failing(fs.ErrPermission), errcode.PermissionDenied, "owner of "+root)
	left, err := os.ReadDir(root)
	require.NoError(t, err)
	require.Empty(t, left)

	put(t, d, "file", "dir/1")
	require.ErrorIs(t, d.Create(t.Context(), "dir", nil), fs.ErrExist)
	require.ErrorContains(t, d.Create(t.Context(), "file/1", nil), "file")
	_, err = Open(t.Context(), filepath.Join(root, "file"))
	requireProblem(t, err, errcode.Usage, "is not a directory")
}
