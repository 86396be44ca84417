package server_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// deposable is a backend that can stop leading.
type deposable struct {
	backend.Backend
	follows *atomic.Bool
}

func (b deposable) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	if b.follows.Load() {
		return nil, &region.NotLeader{Region: ref.Region}
	}
	return b.Backend.Snapshot(ctx, ref, o)
}

// client-java takes a replica for the leader if its response to a raw get has no region error.
func TestARawGetOfTransactionalKeysFindsTheLeader(t *testing.T) {
	s, follows := startShared(t, tableCatalog(kind.Transactional)), new(atomic.Bool)
	store := start(t, func(o *server.Options) {
		*o = s.options
		o.Backend, o.Metrics = deposable{s, follows}, nil
	})

	for version, key := range map[kvrpcpb.APIVersion][]byte{
		kvrpcpb.APIVersion_V1: []byte("a"),
		kvrpcpb.APIVersion_V2: keyspace.Txn.Range(s.Index().LastID).Start,
	} {
		probe := &kvrpcpb.RawGetRequest{Context: s.contextOf(key, version), Key: key}

		follows.Store(true)
		resp, err := store.RawGet(t.Context(), probe)
		require.NoError(t, err)
		require.NotNil(t, resp.RegionError.GetNotLeader(), "%v: %v", version, resp)

		follows.Store(false)
		resp, err = store.RawGet(t.Context(), probe)
		require.NoError(t, err)
		require.Nil(t, resp.RegionError, version)
		require.NotEmpty(t, resp.Error, version)
	}
}
