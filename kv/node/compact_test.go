package node

import (
	"context"
	"log/slog"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/raftstore"
)

// compactor is an engine whose Compact is a function.
type compactor struct {
	engine.Engine
	compact func(context.Context) error
}

func (e *compactor) Compact(ctx context.Context) error { return e.compact(ctx) }

func TestOnlyTheNamedStoreCompactsAndOnlyOnceAtATime(t *testing.T) {
	e := &compactor{Engine: memdb.New(memdb.Options{})}
	n := &Node{engine: e, ident: ident{store: 1}, log: slog.New(slog.DiscardHandler)}
	n.ctx, n.cancel = context.WithCancel(t.Context())
	compact := func(store uint64) error {
		_, err := n.compact(t.Context(), store)
		return err
	}
	require.ErrorContains(t, compact(1), "has not opened")
	n.opened.Store(new(raftstore.Store))
	require.ErrorContains(t, compact(3), "store 1 answers at the status address of store 3")

	e.compact = func(context.Context) error { return compact(1) }
	require.ErrorContains(t, compact(1), "already compacting")
	e.compact = func(context.Context) error { return &engine.NoRoom{Err: syscall.ENOSPC} }
	require.ErrorIs(t, compact(1), server.ErrDiskTooFull)
	e.compact = func(ctx context.Context) error {
		n.cancel()
		<-ctx.Done()
		return ctx.Err()
	}
	require.ErrorContains(t, compact(1), "the store is stopping")
}
