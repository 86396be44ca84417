package badgerdb_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine/badgerdb"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
)

// A compaction within a flush blocks all reads and writes.
func TestALargeFlushCompactsNothing(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	e := open(t, t.TempDir(), badgerdb.Options{}).(*badgerdb.Engine)
	defer func() { require.NoError(t, e.Close()) }()
	fill(t, e, "k", 3*filledRows, shortValue)

	before := e.Stats().Compactions
	require.NoError(t, e.Flush(t.Context()))
	require.Equal(t, e.LastSeq(), e.DurableSeq())
	require.Equal(t, before, e.Stats().Compactions)
}
