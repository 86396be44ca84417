//go:build unix

package atomicfile

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func write(path string) error { return Write(path, []byte("new"), 0o600) }

func writeVia(path string) error { return WriteVia(path, path+".tmp", []byte("new"), 0o600) }

func oldFile(t *testing.T) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte("old"), 0o600))
	return path
}

func read(t *testing.T, path string) string {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(data)
}

// onSync replaces every sync during the test.
func onSync(t *testing.T, f func(name string) error) {
	original := fsync
	t.Cleanup(func() { fsync = original })
	fsync = func(file *os.File) error { return f(file.Name()) }
}

func TestTheFileIsSyncedBeforeTheRenameAndTheDirectoryAfterIt(t *testing.T) {
	for _, replace := range []func(string) error{write, writeVia} {
		path := oldFile(t)
		var synced []string
		onSync(t, func(name string) error {
			what := "directory"
			if name != filepath.Dir(path) {
				what = read(t, name) + " file"
			}
			synced = append(synced, what+", readers see "+read(t, path))
			return nil
		})

		require.NoError(t, replace(path))
		require.Equal(t, []string{"new file, readers see old", "directory, readers see new"}, synced)
	}
}

func TestAFailureLeavesOnlyTheOldFile(t *testing.T) {
	path := oldFile(t)
	temp, err := CreateTemp(path)
	require.NoError(t, err)
	err = Replace(path, temp, func(io.Writer) error { return syscall.ENOSPC })
	require.ErrorIs(t, err, syscall.ENOSPC)

	onSync(t, func(string) error { return syscall.EIO })
	require.ErrorIs(t, write(path), syscall.EIO)
	require.ErrorIs(t, writeVia(path), syscall.EIO)

	require.Equal(t, "old", read(t, path))
	entries, err := os.ReadDir(filepath.Dir(path))
	require.NoError(t, err)
	require.Len(t, entries, 1)
}

func TestOnlyServersNeedADirectoryThatCanBeSynced(t *testing.T) {
	path := oldFile(t)
	for failure, forUsers := range map[error]error{
		syscall.EINVAL: nil, syscall.ENOTSUP: nil, syscall.EACCES: nil, syscall.EIO: syscall.EIO,
	} {
		onSync(t, func(name string) error {
			if name == filepath.Dir(path) {
				return failure
			}
			return nil
		})
		require.ErrorIs(t, write(path), forUsers)
		require.ErrorIs(t, writeVia(path), failure)
	}
}

func TestPermissions(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o027))
	path := oldFile(t)
	modeAfter := func(err error) fs.FileMode {
		require.NoError(t, err)
		info, err := os.Stat(path)
		require.NoError(t, err)
		return info.Mode()
	}

	require.EqualValues(t, 0o644, modeAfter(Write(path, nil, 0o644)))
	require.EqualValues(t, 0o600, modeAfter(Write(path, nil, 0o600)))
	require.EqualValues(t, 0o640, modeAfter(WriteVia(path, path+".tmp", nil, 0o666)))
}

func TestALinkIsNotFollowed(t *testing.T) {
	target := oldFile(t)
	link := target + ".link"
	require.NoError(t, os.Symlink(target, link))

	require.NoError(t, write(link))
	require.Equal(t, "new", read(t, link))
	require.Equal(t, "old", read(t, target))
}
