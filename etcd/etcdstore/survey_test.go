package etcdstore

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/overlay"
)

// putLarge puts keys with different values of 64 KiB.
func (s *testStore) putLarge(keys int) {
	for i := range keys {
		s.put(fmt.Sprint("k", i), strings.Repeat(fmt.Sprintf("%4d", i), 16<<10))
	}
}

func TestASurveyHoldsNoLargeValues(t *testing.T) {
	const keys = 100
	r := start(t)
	s := r.manual()
	s.putLarge(keys)
	s.foldAll()
	want := s.contents()
	r.lose(rowKey(etcdrow.Key), rowKey(etcdrow.Journal))

	held := 0
	for _, c := range must(takeSurvey(t.Context(), r.kv, RebuildOptions{})).changes {
		held += cap(c.value)
	}
	require.Less(t, held, keys*rowOverhead)

	require.Equal(t, keys, r.rebuild(RebuildOptions{}).Replayed)
	require.True(t, want == s.contents())
}

func TestSurveyCopyFindsEachForeignRow(t *testing.T) {
	r := start(t)
	for prefix := range etcdrow.End + 1 {
		r.putRows([]client.Pair{{Key: []byte{prefix, 'x'}, Value: []byte("value")}})
		require.Len(t, r.rebuild(RebuildOptions{}).DroppedRows, 1)
	}
}

func TestASurveyWithoutTemporaryFilesNamesTheRemedy(t *testing.T) {
	l := &lastChanges{sorter: overlay.NewBuilder(filepath.Join(t.TempDir(), "missing"), 1)}
	defer l.close()
	require.ErrorContains(t, l.add(t.Context(), &change{row: keyRow([]byte("k"))}, false), "set TMPDIR")
}
