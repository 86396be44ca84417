package etcdstore

import (
	"fmt"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

func TestAnImportWritesSeveralTransactions(t *testing.T) {
	const keys = 2*importBytes>>20 + 1
	ctx, r := t.Context(), start(t)
	i := must(BeginImport(ctx, r.kv))
	for n := range keys {
		require.NoError(t, i.AddKey(ctx, &mvccpb.KeyValue{Key: fmt.Append(nil, "k", n), Value: make([]byte, 1<<20)}))
	}
	require.NoError(t, i.Finish(ctx, 5))
	require.Len(t, r.rows(etcdrow.Key), keys)
}

// Another import begins after a transaction has read the history, and before it commits.
func TestAnOvertakenImportAddsNoRows(t *testing.T) {
	ctx, r := t.Context(), start(t)
	o, link := r.connect(client.Options{})
	overtaken := must(BeginImport(ctx, o.Client))
	link.afterScan.Store(new(sync.OnceFunc(func() { must(BeginImport(ctx, r.kv)) })))

	require.NoError(t, overtaken.AddKey(ctx, &mvccpb.KeyValue{Key: []byte("late")}))
	require.ErrorIs(t, overtaken.Finish(ctx, 5), errOtherHistory)
	require.Empty(t, r.rows(etcdrow.Key))
}

func TestAnImportFailsAfterAnErrorInTheBackground(t *testing.T) {
	ctx, r := t.Context(), start(t)
	i := must(BeginImport(ctx, r.kv))
	i.add(keyRow([]byte("too large")), make([]byte, importBytes)) // AddKey would reject it before a store does
	require.NoError(t, i.flushIfFull(ctx))
	require.ErrorAs(t, i.Finish(ctx, 5), new(*client.Refused))
	require.ErrorIs(t, errorOf(r.manual().Sync(ctx)), errImporting)
}
