package feed

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
)

// withTables is an engine that accepts every change of a range.
type withTables struct{ engine.Engine }

func (withTables) DiscardRange(engine.CF, []byte, []byte) error { return nil }

func (withTables) IngestRange(context.Context, engine.CF, []byte, []byte, func() (key, value []byte, err error)) (uint64, error) {
	return 0, nil
}

// A snapshot of a replica without rows deletes nothing, so its tables alone must cause a scan.
func TestTablesEndTheNotesOfTheirRange(t *testing.T) {
	n, w := NewNotes(1<<10), &Watch{cf: engine.Write}
	a, b := &part{watch: w, from: []byte("a"), to: []byte("b")}, &part{watch: w, from: []byte("b")}
	n.replace(nil, a, b)
	complete := func() []bool { return []bool{n.take(a, true), n.take(b, true)} }
	complete()
	e := n.Follow(withTables{})

	_, err := e.(engine.RangeIngester).IngestRange(t.Context(), engine.Write, a.from, a.to, nil)
	require.NoError(t, err)
	require.Equal(t, []bool{false, true}, complete())

	require.NoError(t, e.(engine.RangeDiscarder).DiscardRange(engine.Write, b.from, b.to))
	require.Equal(t, []bool{true, false}, complete())
}
