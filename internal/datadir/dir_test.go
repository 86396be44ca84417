package datadir_test

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/datadir"
)

func TestDirectoryHasOneOwner(t *testing.T) {
	for _, role := range []datadir.Role{datadir.Store, datadir.Scheduler} {
		path := filepath.Join(t.TempDir(), "new")
		first, second := datadir.At(role, path), datadir.At(role, path)
		require.NoError(t, first.Lock())
		require.ErrorAs(t, second.Lock(), new(*datadir.Locked), role)
		first.Close()
		require.NoError(t, second.Lock())
		second.Close()
	}
}

func TestLockClosesAnOpenDirectory(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows has no such modes")
	}
	for _, role := range []datadir.Role{datadir.Store, datadir.Scheduler} {
		d := datadir.At(role, t.TempDir())
		require.NoError(t, os.Mkdir(d.Join("snap"), 0o700))
		require.NoError(t, os.WriteFile(d.Join("old"), nil, 0o600))
		require.NoError(t, os.Chmod(d.Join("snap"), 0o755))
		require.NoError(t, os.Chmod(d.Join("old"), 0o644))

		require.NoError(t, d.Lock())
		require.NoError(t, d.Write("new", nil))
		d.Close()
		for name, want := range map[string]os.FileMode{"snap": 0o700, "old": 0o600, "new": 0o600, "LOCK": 0o600} {
			info, err := os.Stat(d.Join(name))
			require.NoError(t, err)
			require.Equal(t, want, info.Mode().Perm(), "%s of a %s", name, role)
		}
	}
}

func TestSchedulerRespectsTheLockOfOlderReleases(t *testing.T) {
	d := datadir.At(datadir.Scheduler, t.TempDir())
	older, err := vfs.Default.Lock(d.Join("LOCK"))
	require.NoError(t, err)
	defer older.Close()
	require.ErrorAs(t, d.Lock(), new(*datadir.Locked))
}

func TestReadOnlyLockWritesNothing(t *testing.T) {
	d := datadir.At(datadir.Store, t.TempDir())
	held, err := d.LockReadOnly()
	require.NoError(t, err)
	require.False(t, held)
	require.NoFileExists(t, d.Join("LOCK"))

	require.NoError(t, d.Write("LOCK", []byte("7\n")))
	held, err = d.LockReadOnly()
	require.NoError(t, err)
	defer d.Close()
	require.True(t, held)
	require.ErrorContains(t, datadir.At(datadir.Store, d.Path()).Lock(), "in use by process 7")
}

func TestInterruptedFirstStartLeavesNoNames(t *testing.T) {
	for role, identity := range map[datadir.Role]string{datadir.Store: "STORE", datadir.Scheduler: "SCHEDULER"} {
		d := datadir.At(role, t.TempDir())
		for _, name := range []string{"LOCK", identity + ".tmp", "lost+found"} {
			require.NoError(t, os.WriteFile(d.Join(name), []byte("interrupted"), 0o600))
		}
		names, err := d.Names()
		require.NoError(t, err)
		require.Empty(t, names)

		require.NoError(t, d.WriteIdentity([]byte("whole")))
		text, _, err := d.Read(identity)
		require.NoError(t, err)
		require.Equal(t, "whole", string(text))
	}
}
