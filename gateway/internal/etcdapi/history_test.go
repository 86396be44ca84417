package etcdapi_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func (d *deployment) setHistory(req keyspaceadmin.HistoryRequest) error {
	web := network.HTTPClient(nil)
	defer web.CloseIdleConnections()
	_, _, err := keyspaceadmin.New(admin.NewClient("http://"+d.cluster.Endpoint(), web.Do)).SetHistory(d.ctx, "etcd", req)
	return err
}

// awaitVersions waits until the store has a number of values of a row.
func (d *deployment) awaitVersions(row string, want int) {
	d.t.Helper()
	wait.Until(d.t, fmt.Sprintf("row %q has %d values", row, want), func() bool {
		history, err := d.kv.History(d.ctx, []byte(row))
		require.NoError(d.t, err)

		values := 0
		for _, r := range history.Records {
			if r.Effect == client.EffectPut {
				values++
			}
		}
		return values == want
	})
}

const rowOfA = "\x05a"

// putVersions puts 0, 1 and so on into the key "a", waits for each fold, and returns the revisions.
func (d *deployment) putVersions(n int) (revisions []int64) {
	for i := range n {
		put, err := d.clients[0].Put(d.ctx, "a", fmt.Sprint(i))
		require.NoError(d.t, err)
		d.awaitVersions(rowOfA, i+1)
		revisions = append(revisions, put.Header.Revision)
	}
	return revisions
}

// compactAndTrim returns the first row of the journal, once the compaction has deleted it.
func (d *deployment) compactAndTrim(revision int64) (trimmed string) {
	firstRow := func() (key string) {
		require.NoError(d.t, d.kv.View(d.ctx, func(tx *client.Tx) error {
			for row, err := range tx.Range(d.ctx, client.Scan{From: []byte{6}, Limit: 1}) {
				require.NoError(d.t, err)
				key = string(row.Key)
			}
			return nil
		}))
		return key
	}

	trimmed = firstRow()
	_, err := d.clients[0].Compact(d.ctx, revision)
	require.NoError(d.t, err)
	wait.Until(d.t, "the journal is trimmed", func() bool { return firstRow() != trimmed })
	return trimmed
}

func TestGatewaysCompactWithinTheKeyspacesLifeTime(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	require.ErrorContains(t, d.setHistory(keyspaceadmin.HistoryRequest{LifeTime: new("5s")}), "at least 1m")
	require.NoError(t, d.setHistory(keyspaceadmin.HistoryRequest{LifeTime: new("1h")}))
	revision := d.putVersions(1)[0]

	d.cluster.Advance(50 * time.Minute) // so nothing is collected yet
	wait.Until(t, "the revision before the put is compacted", func() bool {
		_, err := d.clients[0].Get(d.ctx, "a", clientv3.WithRev(revision-1))
		return errors.Is(err, rpctypes.ErrCompacted)
	})
}

func TestCompactFreesSpaceWhereThatIsChosen(t *testing.T) {
	t.Parallel()
	d := deploy(t)
	require.NoError(t, d.setHistory(keyspaceadmin.HistoryRequest{FollowCompaction: new(true)}))
	revisions := d.putVersions(5)
	requireReadableFrom := func(first int) {
		for i := first; i < len(revisions); i++ {
			for _, etcd := range d.clients {
				got, err := etcd.Get(d.ctx, "a", clientv3.WithPrefix(), clientv3.WithRev(revisions[i]))
				require.NoError(t, err)
				require.Equal(t, fmt.Sprint(i), string(got.Kvs[0].Value))
			}
		}
	}

	d.compactAndTrim(revisions[2])
	d.cluster.Advance(8 * time.Minute)
	wait.Until(t, "the first value is collected", func() bool {
		history, err := d.kv.History(d.ctx, []byte(rowOfA))
		return err == nil && len(history.Records) < len(revisions)
	})
	requireReadableFrom(2)

	entry := d.compactAndTrim(revisions[4])
	d.cluster.Advance(8 * time.Minute)
	d.awaitVersions(rowOfA, 1)
	d.awaitVersions(entry, 0)
	requireReadableFrom(4)
}
