package etcdstore

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/etcdrow"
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
