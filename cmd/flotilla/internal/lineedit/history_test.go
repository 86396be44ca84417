//go:build unix

package lineedit

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func loaded(t *testing.T, path string) *History {
	h := new(History)
	require.NoError(t, h.Load(path))
	return h
}

func TestTheHistoryIsPrivateAndBounded(t *testing.T) {
	path := filepath.Join(t.TempDir(), "history")
	requirePrivate := func() {
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode())
	}
	var old []byte
	for i := range 2 * historyLines {
		old = fmt.Appendf(old, "get %d\r\nget '\x1b[2J'\n", i)
	}
	require.NoError(t, os.WriteFile(path, old, 0o600))
	require.NoError(t, os.Chmod(path, 0o666))
	h := loaded(t, path)
	requirePrivate()
	for _, line := range []string{"new", "new", "", " secret", "'\u202e'", strings.Repeat("x", historyLineBytes+1)} {
		require.NoError(t, h.Add(line))
	}
	requirePrivate()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Regexp(t, `^get 1001\n(get \d+\n)*get 1999\nnew\n$`, string(text))
}

func TestShellsShareTheHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "state", "history")
		a, b := loaded(t, path), loaded(t, path)
		held, err := lock(path + ".lock")
		require.NoError(t, err)
		require.NoError(t, a.Add("a1"))
		require.NoError(t, held.Close())
		require.NoError(t, b.Add("b"))
		require.NoError(t, a.Add("a2"))
		require.Equal(t, []string{"b", "a1", "a2"}, loaded(t, path).lines)
	})
}

func TestAHistoryThatCannotBeSavedStaysInMemory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "state")
	h := loaded(t, filepath.Join(dir, "history"))
	require.ErrorContains(t, new(History).Load(dir), "not a regular file")
	require.NoError(t, os.Remove(dir))
	require.Error(t, h.Add("a"))
	require.NoError(t, h.Add("b"), "the error is reported once")
	require.Equal(t, []string{"a", "b"}, h.lines)
}
