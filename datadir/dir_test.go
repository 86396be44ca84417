package datadir_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/datadir"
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
