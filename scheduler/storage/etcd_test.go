package storage_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/scheduler/internal/localread"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

// readLog records for each read whether it was serializable.
type readLog struct {
	clientv3.KV
	local []bool
}

func (l *readLog) Get(_ context.Context, key string, options ...clientv3.OpOption) (*clientv3.GetResponse, error) {
	l.local = append(l.local, clientv3.OpGet(key, options...).IsSerializable())
	return &clientv3.GetResponse{}, nil
}

func TestReadsAreLocalOnlyUntilTheEnd(t *testing.T) {
	reads := new(readLog)
	kv := storage.NewEtcd(&clientv3.Client{KV: reads})
	read := func(ctx context.Context) {
		_, err := kv.Get(ctx, "a")
		require.NoError(t, err)
		_, err = kv.Range(ctx, "a", "b", 1)
		require.NoError(t, err)
	}

	ctx, end := localread.Begin(t.Context())
	read(t.Context())
	read(ctx)
	end()
	read(ctx)
	require.Equal(t, []bool{false, false, true, true, false, false}, reads.local)
}
