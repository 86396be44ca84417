package mvcc_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/kv/mvcc"
)

// oneRowView has iterators that fail after their first row.
type oneRowView struct{ engine.Snapshot }

func (v oneRowView) Iterator(cf engine.CF, o engine.IterOptions) engine.Iterator {
	return oneRowIterator{v.Snapshot.Iterator(cf, o)}
}

type oneRowIterator struct{ engine.Iterator }

func (oneRowIterator) Next() bool { return false }
func (oneRowIterator) Err() error { return &engine.Corrupt{} }

func TestABackwardCursorReturnsNoVersionBelowAnUnreadableOne(t *testing.T) {
	var w mvcc.Writes
	for _, start := range []uint64{10, 20} {
		w.CommitUnlocked(mvcc.EncodeKey([]byte("key")), mvcc.Lock{Kind: mvcc.Put, Start: start}, mvcc.Front{}, start+1)
	}
	e := memdb.New(memdb.Options{})
	_, err := e.Write(&w.Batch)
	require.NoError(t, err)
	view := e.Snapshot()
	defer view.Close()

	c := mvcc.NewCursor(oneRowView{view}, nil, nil, 30, true)
	defer c.Close()
	require.False(t, c.Next())
	require.ErrorAs(t, c.Err(), new(*engine.Corrupt))
}
