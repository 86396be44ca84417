package coordinator_test

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/settings"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// slowKV gives no answer to the next commit, and lets the test apply it later.
type slowKV struct {
	storage.KV
	hold bool
	held storage.Txn
}

func (kv *slowKV) Commit(ctx context.Context, txn storage.Txn) (int64, error) {
	if !kv.hold {
		return kv.KV.Commit(ctx, txn)
	}
	kv.hold, kv.held = false, txn
	return 0, errors.New("timed out")
}

func TestTheSettingsInForceAreTheStoredOnes(t *testing.T) {
	f, ctx := newFleet(t, 3, false), t.Context()
	kv := &slowKV{KV: f.kv}
	f.options.KV = kv
	open := func() {
		var err error
		f.c, err = coordinator.Open(ctx, f.options)
		require.NoError(t, err)
	}
	replicas := func(n string) error {
		return f.c.Change(ctx, func(c *settings.Changes) error { return c.Set(map[string]json.RawMessage{"max-replicas": []byte(n)}) })
	}
	open()
	kv.hold = true
	require.Error(t, replicas("5"))
	f.pass(2 * time.Second)
	require.Equal(t, 3, f.model.Replicas())
	_, err := kv.Commit(ctx, kv.held)
	require.NoError(t, err)
	f.pass(2 * time.Second)
	require.Equal(t, 5, f.model.Replicas(), "the write has arrived late")

	kv.hold = true
	require.Error(t, replicas("7"))
	require.NoError(t, replicas("1"))
	_, _ = kv.Commit(ctx, kv.held)
	f.model.SetReplicas(3)
	open()
	require.Equal(t, 1, f.model.Replicas(), "a late write does not undo an acknowledged one")

	_, err = kv.Commit(ctx, storage.Txn{Then: []storage.Op{storage.Put(storage.SettingsPath, []byte("{"))}})
	require.NoError(t, err)
	_, err = coordinator.Open(ctx, f.options)
	require.ErrorAs(t, err, new(*storage.Corrupt))
}
