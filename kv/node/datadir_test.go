package node

import (
	"bytes"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/datadir"
	"github.com/flotillakv/flotilla/proto/kind"
)

var sample = ident{cluster: 7569012345678901234, store: 4, engine: "badger", kind: kind.Raw}

func TestIdentIsPinned(t *testing.T) {
	for k, golden := range map[kind.Kind]string{
		kind.Raw:           "flotilla store, format 1\ncluster 7569012345678901234\nstore 4\nengine badger\ncrc32c ebc5cb4c\n",
		kind.Undecided:     "flotilla store, format 2\ncluster 7569012345678901234\nstore 4\nengine badger\nkind undecided\ncrc32c 83d5a266\n",
		kind.Transactional: "flotilla store, format 2\ncluster 7569012345678901234\nstore 4\nengine badger\nkind transactional\ncrc32c d64a627a\n",
	} {
		i := sample
		i.kind = k
		require.Equal(t, golden, string(i.encode()))
		found, err := decodeIdent([]byte(golden))
		require.NoError(t, err)
		require.Equal(t, i, found)
	}
}

func FuzzDecodeIdent(f *testing.F) {
	f.Add(sample.encode())
	f.Add(ident{1, 2, Pebble, kind.Undecided, 0}.encode())
	f.Add(ident{1, 2, Pebble, kind.Raw, 2}.encode())
	f.Fuzz(func(t *testing.T, text []byte) {
		if i, err := decodeIdent(text); err == nil {
			require.Equal(t, string(text), string(i.encode()))
		}
	})
}

// contents are all files below dir with what they hold.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	files := make(map[string]string)
	require.NoError(t, filepath.WalkDir(dir, func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		files[path] = string(text)
		return err
	}))
	return files
}

func claimed(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "store")
	d, err := openDataDir(dir, "badger")
	require.NoError(t, err)
	require.Nil(t, d.ident)
	require.NoError(t, d.claim(sample))
	d.Close()
	return dir
}

func TestClaimedDirectoryIsFoundAgain(t *testing.T) {
	d, err := openDataDir(claimed(t), "badger")
	require.NoError(t, err)
	require.Equal(t, sample, *d.ident)
	d.Close()
}

func TestSecondProcessIsRefused(t *testing.T) {
	dir := claimed(t)
	first, err := openDataDir(dir, "badger")
	require.NoError(t, err)
	_, err = openDataDir(dir, "badger")
	var locked *datadir.Locked
	require.ErrorAs(t, err, &locked)
	require.Equal(t, strconv.Itoa(os.Getpid()), locked.PID)
	first.Close()
	again, err := openDataDir(dir, "badger")
	require.NoError(t, err)
	again.Close()
}

// A directory that cannot be ours is refused and stays as it is.
func TestRefusedDirectoryIsUntouched(t *testing.T) {
	for name, c := range map[string]struct {
		harm func(t *testing.T, dir string)
		want any
	}{
		"other engine": {func(t *testing.T, dir string) {
			rewrite(t, dir, func(s string) string {
				return string(ident{sample.cluster, sample.store, "pebble", kind.Raw, 0}.encode())
			})
		}, new(*OtherEngine)},
		"newer format": {func(t *testing.T, dir string) {
			rewrite(t, dir, func(s string) string {
				return strings.Replace(s, "format 1", "format 99", 1) + "more\n"
			})
		}, new(*datadir.Newer)},
		"flipped bit": {func(t *testing.T, dir string) {
			rewrite(t, dir, func(s string) string { return strings.Replace(s, "store 4", "store 5", 1) })
		}, new(*datadir.Damaged)},
		"empty identity": {func(t *testing.T, dir string) { rewrite(t, dir, func(string) string { return "" }) }, new(*datadir.Damaged)},
		"no log":         {func(t *testing.T, dir string) { require.NoError(t, os.RemoveAll(filepath.Join(dir, logDir))) }, new(*datadir.Damaged)},
		"no data":        {func(t *testing.T, dir string) { require.NoError(t, os.RemoveAll(filepath.Join(dir, engineDir))) }, new(*datadir.Damaged)},
		"identity gone": {func(t *testing.T, dir string) {
			require.NoError(t, os.WriteFile(filepath.Join(dir, logDir, "1"), []byte("x"), 0o600))
			require.NoError(t, os.Remove(filepath.Join(dir, identFile)))
		}, new(*datadir.Damaged)},
		"something else": {func(t *testing.T, dir string) {
			require.NoError(t, os.RemoveAll(dir))
			require.NoError(t, os.MkdirAll(filepath.Join(dir, "pictures"), 0o700))
		}, new(*datadir.Foreign)},
	} {
		t.Run(name, func(t *testing.T) {
			dir := claimed(t)
			c.harm(t, dir)
			before := contents(t, dir)
			_, err := openDataDir(dir, "badger")
			require.ErrorAs(t, err, c.want)
			require.Equal(t, before, contents(t, dir))
		})
	}
}

// A first start that broke off before the identity was durable is repeated.
func TestBrokenOffFirstStartIsRepeated(t *testing.T) {
	dir := t.TempDir()
	for _, sub := range []string{logDir, engineDir} {
		require.NoError(t, os.Mkdir(filepath.Join(dir, sub), 0o700))
	}
	for _, file := range []string{"LOCK", "STORE.tmp"} {
		require.NoError(t, os.WriteFile(filepath.Join(dir, file), []byte("half"), 0o600))
	}
	d, err := openDataDir(dir, "badger")
	require.NoError(t, err)
	require.Nil(t, d.ident)
	require.NoError(t, d.claim(sample))
	d.Close()
}

func rewrite(t *testing.T, dir string, change func(string) string) {
	t.Helper()
	path := filepath.Join(dir, identFile)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, []byte(change(string(text))), 0o600))
}

// A recovered scheduler goes on above what stores tell it, so the note must never go back.
func TestNewestTimestampIsNoted(t *testing.T) {
	d := openNew(t)
	bound, err := d.timestamp()
	require.NoError(t, err)
	require.Zero(t, bound)
	for _, c := range []struct{ note, want uint64 }{{7, 7}, {5, 7}, {1 << 62, 1 << 62}} {
		require.NoError(t, d.noteTimestamp(c.note))
		bound, err = d.timestamp()
		require.NoError(t, err)
		require.Equal(t, c.want, bound)
	}
	path := d.Join(timestampFile)
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(path, bytes.Replace(text, []byte("4"), []byte("5"), 1), 0o600))
	_, err = d.timestamp()
	require.ErrorContains(t, err, "TIMESTAMP is damaged")
	require.NoError(t, d.noteTimestamp(9), "the next note mends it")
	bound, err = d.timestamp()
	require.NoError(t, err)
	require.EqualValues(t, 9, bound)
}
