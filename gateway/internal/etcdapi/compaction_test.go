package etcdapi_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

func TestGatewaysCompactWithinTheClustersLifeTime(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	etcd := d.clients[0]
	created, err := etcd.Put(d.ctx, "brief", "1")
	require.NoError(t, err)
	_, err = etcd.Delete(d.ctx, "brief")
	require.NoError(t, err)
	put, err := etcd.Put(d.ctx, "a", "1")
	require.NoError(t, err)

	wait.Until(t, "the put is folded", func() (folded bool) {
		require.NoError(t, d.kv.View(d.ctx, func(tx *client.Tx) (err error) {
			_, folded, err = tx.Get(d.ctx, []byte("\x05a")) // the row of the key
			return err
		}))
		return folded
	})

	d.cluster.Advance(150 * time.Minute) // of three hours, so nothing is collected yet
	wait.Until(t, "the revision before the put is compacted", func() bool {
		_, err := etcd.Get(d.ctx, "a", clientv3.WithRev(put.Header.Revision-1))
		return errors.Is(err, rpctypes.ErrCompacted)
	})

	// Such a compaction ends only the watches that have missed something, unlike that of a client.
	last, err := etcd.Put(d.ctx, "quiet", "1")
	require.NoError(t, err)
	resume := func(c *clientv3.Client, key string) *clientv3.WatchResponse {
		return new(<-c.Watch(d.ctx, key, clientv3.WithRev(created.Header.Revision)))
	}
	for _, c := range d.clients {
		require.Len(t, resume(c, "quiet").Events, 1)
		require.ErrorIs(t, resume(c, "brief").Err(), rpctypes.ErrCompacted)
	}

	_, err = etcd.Compact(d.ctx, last.Header.Revision)
	require.NoError(t, err)
	for _, c := range d.clients {
		require.ErrorIs(t, resume(c, "quiet").Err(), rpctypes.ErrCompacted)
	}
}
