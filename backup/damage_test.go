package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
)

var injuries = map[string]func(path string, stored []byte) error{
	"removed":   func(path string, _ []byte) error { return os.Remove(path) },
	"emptied":   func(path string, _ []byte) error { return os.Truncate(path, 0) },
	"truncated": func(path string, stored []byte) error { return os.Truncate(path, int64(len(stored)-1)) },
	"extended": func(path string, stored []byte) error {
		return os.WriteFile(path, append(slices.Clone(stored), '\n'), 0o600)
	},
	"flipped": func(path string, stored []byte) error {
		stored = slices.Clone(stored)
		stored[len(stored)/2] ^= 1
		return os.WriteFile(path, stored, 0o600)
	},
}

// An older backup lies beside the damaged one, and must not be taken in its place.
func TestEveryDamagedFileIsNamed(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := newSite(t, false)
	s.write(sample("k/", 600)...)
	identities, recipients := newKey(t)
	for _, recipients := range [][]string{nil, recipients} {
		dir, o := t.TempDir(), CreateOptions{Prefix: []byte("k/"), Recipients: recipients}
		s.create(dir, o)
		files := filesOf(t, dir, s.create(dir, o).ID)
		require.Len(t, files, 5)
		for i, name := range files {
			path := filepath.Join(dir, name)
			stored, err := os.ReadFile(path)
			require.NoError(t, err)
			for how, injure := range injuries {
				require.NoError(t, injure(path, stored))
				_, keyless := Verify(t.Context(), dir, VerifyOptions{})
				_, newest := Verify(t.Context(), dir, VerifyOptions{ID: Latest, Identities: identities})
				_, restoring := s.restore(dir, RestoreOptions{Identities: identities, ToPrefix: fmt.Append(nil, len(recipients), i, how)})
				for _, err := range []error{keyless, newest, restoring} {
					var damaged *Damaged
					require.ErrorAs(t, err, &damaged, "%s was %s", name, how)
					require.Equal(t, name, damaged.File, how)
				}
				require.NoError(t, os.WriteFile(path, stored, 0o600))
			}
		}
		results, err := Verify(t.Context(), dir, VerifyOptions{})
		require.NoError(t, err)
		require.Len(t, results, 2)
		require.Equal(t, recipients == nil, results[1].Decoded)

		others, _ := newKey(t)
		results, err = Verify(t.Context(), dir, VerifyOptions{Identities: others})
		require.Equal(t, recipients != nil, errors.Is(err, ErrWrongKey))
		require.Len(t, results, 2)

		for _, name := range files[2:] {
			require.NoError(t, os.Remove(filepath.Join(dir, name)))
		}
		results, _ = Verify(t.Context(), dir, VerifyOptions{})
		require.Len(t, results[1].Faults, 3, "one fault does not hide the others")
	}
}

func TestPruneRemovesOnlyItsOwnFiles(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, false), t.TempDir()
	s.write(sample("k/", 10)...)
	var ids []string
	for range 4 {
		ids = append(ids, s.create(dir, CreateOptions{}).ID)
	}
	foreign := []string{filepath.Join(dir, "notes"), filepath.Join(dir, ids[0], "notes")}
	for _, path := range foreign {
		require.NoError(t, os.WriteFile(path, nil, 0o600))
	}
	archived := filepath.Join(t.TempDir(), ids[1])
	require.NoError(t, os.Rename(filepath.Join(dir, ids[1]), archived))
	require.NoError(t, os.Symlink(archived, filepath.Join(dir, ids[1])))
	_, err := Prune(t.Context(), filepath.Join(dir, "mistyped"), PruneOptions{Keep: 1})
	require.ErrorIs(t, err, ErrNotFound)
	_, err = Prune(t.Context(), dir, PruneOptions{})
	require.ErrorContains(t, err, "at least one backup must remain")
	for _, dryRun := range []bool{true, false} {
		removed, err := Prune(t.Context(), dir, PruneOptions{Keep: 2, DryRun: dryRun})
		require.NoError(t, err)
		require.Equal(t, ids[:2], idsOf(removed))
	}
	require.Equal(t, []State{Complete, Complete}, statesOf(t, dir))
	require.NoFileExists(t, filepath.Join(dir, ids[1]))
	require.Equal(t, []State{Complete}, statesOf(t, filepath.Dir(archived)), "only the link is gone")
	for _, path := range foreign {
		require.FileExists(t, path)
	}
	_, err = Create(t.Context(), s.address, filepath.Join(dir, ids[3]), CreateOptions{Options: s.options})
	require.ErrorContains(t, err, "is the directory of a single backup")
}

func idsOf(entries []Entry) (ids []string) {
	for _, e := range entries {
		ids = append(ids, e.ID)
	}
	return ids
}

func TestWhichBackupsAreOld(t *testing.T) {
	now := time.Now()
	entry := func(id string, state State, cluster uint64, prefix string) Entry {
		return Entry{Info: Info{ID: id, ClusterID: cluster, Prefix: []byte(prefix), Kind: "raw"}, State: state}
	}
	require.Equal(t, []string{"abandoned", "failed at its end", "old and damaged", "old"}, idsOf(old([]Entry{
		{Info: Info{ID: "abandoned"}, State: Incomplete},
		{Info: Info{ID: "failed at its end"}, State: Unusable, manifestMissing: true},
		{Info: Info{ID: "slow"}, State: Incomplete, modified: now.Add(-time.Hour)},
		{Info: Info{ID: "of a later release"}, State: Unusable},
		entry("of the lost cluster", Complete, 1, ""),
		entry("old and damaged", Unusable, 2, ""),
		entry("old", Complete, 2, ""),
		entry("the last good one", Complete, 2, ""),
		entry("damaged", Unusable, 2, ""),
		entry("of a prefix", Complete, 2, "p"),
		{Info: Info{ID: "the newest, without its manifest"}, State: Unusable, manifestMissing: true},
	}, 1, now)))
}

// flipLast changes a bit in the last file of a backup that has a prefix. A second call undoes that.
func flipLast(t *testing.T, dir, id, prefix string) {
	paths, err := filepath.Glob(filepath.Join(dir, id, prefix+"*"))
	require.NoError(t, err)
	stored, err := os.ReadFile(paths[len(paths)-1])
	require.NoError(t, err)
	require.NoError(t, injuries["flipped"](paths[len(paths)-1], stored))
}

func TestARestoreVerifiesItsFilesBeforeItWrites(t *testing.T) {
	t.Parallel()
	s, to, dir := newSite(t, true), newSite(t, true), t.TempDir()
	s.add("shop", "")
	s.in("shop", keyspace.Txn).write(sample("k/", 600)...)
	full := s.increment(dir, ChainOptions{}, 0).Backup
	s.write(row("a", "1"))
	s.increment(dir, ChainOptions{}, 1)

	for _, c := range []struct {
		file string
		at   uint64
	}{{"rows-", full.Timestamp}, {"rows-", 0}, {"changes-", 0}} {
		flipLast(t, dir, full.ID, c.file)
		_, err := to.restore(dir, RestoreOptions{AtTimestamp: c.at})
		require.ErrorAs(t, err, new(*Damaged))
		require.Empty(t, to.catalog().Keyspaces)
		to.requireRows("", nil)
		flipLast(t, dir, full.ID, c.file)
	}

	flipLast(t, dir, full.ID, "rows-")
	s.requireRestores(dir, "a", RestoreOptions{}, row("a", "1")) // it does not need that file
	_, err := to.restore(dir, RestoreOptions{SkipVerify: true})
	require.ErrorAs(t, err, new(*Damaged))
	to.requireNote("may be loaded in part")
}

func TestACorruptBackupDisplacesNoOther(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, false), t.TempDir()
	s.write(row("a", "1"))
	var ids []string
	for range 5 {
		ids = append(ids, s.create(dir, CreateOptions{}).ID)
	}
	flipLast(t, dir, ids[4], "rows-")
	flipLast(t, dir, ids[2], "rows-")

	removed, err := Prune(t.Context(), dir, PruneOptions{Keep: 2, SkipVerify: true, DryRun: true})
	require.NoError(t, err)
	require.Equal(t, ids[:3], idsOf(removed))

	removed, err = Prune(t.Context(), dir, PruneOptions{Keep: 2})
	require.ErrorAs(t, err, new(*Damaged))
	require.Equal(t, ids[:1], idsOf(removed))
}
