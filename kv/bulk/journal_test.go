package bulk

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAJournalThatIsCutAnywhereKeepsItsWholeRecords(t *testing.T) {
	dir := t.TempDir()
	open := func() (*Journal[int], []int) {
		j, records, err := OpenJournal[int](dir, "job", "same")
		require.NoError(t, err)
		return j, records
	}
	for size, want := range [][]int{{}, {}, {}, {12}, {12}, {12}, {12, 34}} {
		j, _ := open()
		require.NoError(t, j.Reset())
		require.NoError(t, j.Append(12))
		require.NoError(t, j.Append(34))
		j.Close()
		require.NoError(t, os.Truncate(j.file.Name(), int64(size)))
		j, _ = open()
		require.NoError(t, j.Append(56))
		j.Close()
		j, records := open()
		require.Equal(t, append(want, 56), records)
		j.Close()
	}
}

func TestOnlyTheSameJobIsExcluded(t *testing.T) {
	dir := t.TempDir()
	first, _, err := OpenJournal[int](dir, "job", "a", 1)
	require.NoError(t, err)
	_, _, err = OpenJournal[int](dir, "job", "a", 1)
	require.ErrorContains(t, err, "the same job is running already")
	other, _, err := OpenJournal[int](dir, "job", "a", 2)
	require.NoError(t, err)
	_, _, err = OpenJournal[int](filepath.Join(first.file.Name(), "below a file"), "job")
	require.ErrorContains(t, err, "cannot keep the command's state")

	first.Close()
	other.Close()
	left, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, left)
}
