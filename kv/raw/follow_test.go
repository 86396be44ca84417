package raw_test

import (
	"context"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/kv/raw"
)

// compacting is an engine whose Compact returns err.
type compacting struct {
	engine.Engine
	err error
}

func (e compacting) Compact(context.Context) error { return e.err }

func TestExpiriesDoNotHideCompact(t *testing.T) {
	full := &engine.NoRoom{Err: io.ErrShortWrite}
	e := new(raw.Expiries).Follow(compacting{memdb.New(memdb.Options{}), full})
	require.Equal(t, full, engine.Compact(t.Context(), e))
}
