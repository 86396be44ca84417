package backup

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/testcluster"
)

func TestAnyBytesComeBack(t *testing.T) {
	bothKinds(t, func(t *testing.T, transactional bool) {
		rows := slices.Concat([]bulk.Row{row("\x00", ""), row("\x00\x00", "\xff")}, sample("secret/", 2000),
			[]bulk.Row{row(strings.Repeat("z", 8<<10), "longest"), row("\xff\xff", "last")})
		rows[700].Value = bytes.Repeat([]byte("large"), 6<<20/5)
		for i := 0; i < len(rows) && !transactional; i += 7 {
			rows[i].Expires = inAnHour() + int64(i)
		}
		from, to, dir := newSite(t, transactional), newSite(t, transactional), t.TempDir()
		from.write(rows[:700]...)
		from.write(rows[700])
		from.write(rows[701:]...)
		from.split("a", "b", "secret/00100", "secret/01500")
		identities, recipients := newKey(t)
		info := from.create(dir, CreateOptions{Recipients: recipients})
		require.EqualValues(t, len(rows), info.Keys)
		require.Zero(t, from.holds())
		for _, name := range filesOf(t, dir, info.ID) {
			stored, err := os.ReadFile(filepath.Join(dir, name))
			require.NoError(t, err)
			require.Equal(t, !strings.HasSuffix(name, manifestName), bytes.HasPrefix(stored, []byte("age-encryption.org/v1\n")), name)
		}

		restored, err := to.restore(dir, RestoreOptions{Identities: identities})
		require.NoError(t, err)
		require.Equal(t, Restored{Backup: info, Timestamp: info.Timestamp, Time: info.Time, Keys: info.Keys, Bytes: info.Bytes}, restored)
		to.requireRows("", rows)
		regions, err := to.conn.Regions(t.Context(), nil)
		require.NoError(t, err)
		require.Greater(t, len(regions), 3, "the range was split")
		for _, s := range []*site{from, to} {
			s.requireOnlyMemos()
		}
	})
}

func TestAPrefixSelectsTheKeys(t *testing.T) {
	skipIfShort(t)
	bothKinds(t, func(t *testing.T, transactional bool) {
		s := newSite(t, transactional)
		s.write(slices.Concat(sample("a/", 300), []bulk.Row{row("b/", "v")}, sample("b/", 600), []bulk.Row{row("b0", "v")}, sample("\xff", 300))...)
		s.split("a/00100", "b/00300", "c", "\xff00100")
		for prefix, keys := range map[string]uint64{"b/": 601, "\xff": 300, "b/00300": 1, "none": 0} {
			require.Equal(t, keys, s.create(t.TempDir(), CreateOptions{Prefix: []byte(prefix), AllowEmpty: keys == 0}).Keys, "%q", prefix)
		}
	})
}

func TestAnInterruptedBackupKeepsItsMoment(t *testing.T) {
	t.Parallel()
	s, dir, rows := newSite(t, true, testcluster.GCLifeTime(time.Second)), t.TempDir(), sample("k/", 2000)
	s.write(rows...)
	s.interruptCreate(dir, CreateOptions{})
	require.Equal(t, []State{Incomplete}, statesOf(t, dir))
	_, err := s.restore(dir, RestoreOptions{ToPrefix: []byte("early/")})
	require.ErrorIs(t, err, ErrNotFound)

	s.write(row("k/01999", "later"), row("k/02000", "later"))
	s.Advance(time.Minute)
	s.RunGC()
	var first *Progress
	s.options.Progress = func(p Progress) {
		if first == nil {
			first = &p
		}
	}
	s.create(dir, CreateOptions{})
	require.Greater(t, first.Bytes, uint64(100<<10), "the finished files are not copied again")
	require.Equal(t, []State{Complete}, statesOf(t, dir))
	require.Zero(t, s.holds())

	to := newSite(t, true)
	to.Advance(2 * time.Minute)
	_, err = to.restore(dir, RestoreOptions{})
	require.NoError(t, err)
	to.requireRows("", rows)
}

func TestABackupThatCannotContinueBeginsAgain(t *testing.T) {
	skipIfShort(t)
	t.Parallel()
	s := newSite(t, true, testcluster.GCLifeTime(time.Second))
	s.write(sample("k/", 2000)...)
	for why, spoil := range map[string]func(dir string, o *CreateOptions){
		"garbage collection has passed": func(string, *CreateOptions) {
			s.Advance(DefaultHold + time.Minute)
			require.Zero(t, s.holds(), "the hold has expired")
			s.RunGC()
		},
		"is missing": func(dir string, _ *CreateOptions) {
			files, _ := filepath.Glob(dir + "/*/rows-*")
			require.NoError(t, os.Remove(files[0]))
		},
		"it was interrupted": func(_ string, o *CreateOptions) { o.HoldFor = time.Nanosecond },
	} {
		dir, o := t.TempDir(), CreateOptions{}
		s.interruptCreate(dir, o)
		require.Equal(t, 1, s.holds())
		spoil(dir, &o)
		s.write(row("k/00000", why))
		s.notes = nil
		info := s.create(dir, o)
		require.Contains(t, s.notes[0], why)
		require.Equal(t, []State{Complete}, statesOf(t, dir), "the files of the first run are gone")
		_, err := s.restore(dir, RestoreOptions{Prefix: []byte("k/00000"), ToPrefix: []byte(info.ID)})
		require.NoError(t, err)
		s.requireRows(info.ID, []bulk.Row{row(info.ID, why)})
		require.Zero(t, s.holds())
	}
}

func TestTheSameBackupDoesNotRunTwice(t *testing.T) {
	t.Parallel()
	s, dir := newSite(t, false), t.TempDir()
	s.write(row("a", "1"))
	var second error
	s.options.Progress = func(Progress) {
		_, second = Create(t.Context(), s.address, dir, CreateOptions{Options: Options{StateDir: s.options.StateDir}})
	}
	s.create(dir, CreateOptions{})
	require.ErrorContains(t, second, "the same backup is running already")
}

func TestAFailureBeforeAnyFileLeavesNoHold(t *testing.T) {
	t.Parallel()
	s := newSite(t, true)
	s.write(sample("k/", 10)...)
	ctx, o := s.stoppingAt("copying", 0)
	_, err := Create(ctx, s.address, t.TempDir(), CreateOptions{Options: o})
	require.ErrorIs(t, err, context.Canceled)
	require.Zero(t, s.holds())
}

func TestARecipientIsNeverRepeated(t *testing.T) {
	identities, recipients := newKey(t)
	for _, key := range []string{identities[0], strings.ToLower(identities[0]), recipients[0][:40], "ssh-ed25519 AAAA", ""} {
		_, err := Create(t.Context(), Cluster{}, t.TempDir(), CreateOptions{Recipients: []string{recipients[0], key}})
		require.ErrorContains(t, err, "recipient 2 is")
		require.NotContains(t, strings.ToUpper(err.Error()), identities[0][16:30])
	}
}
