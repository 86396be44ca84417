package testcluster_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/testcluster"
)

func (c *collected) shorten(name string) *keyspaceadmin.Keyspace {
	k, _, err := keyspaceadmin.New(c.api).SetHistory(c.t.Context(), name, keyspaceadmin.HistoryRequest{LifeTime: new("1m")})
	require.NoError(c.t, err)
	return k
}

func (c *collected) versions(key string) int {
	history, err := c.Client().History(c.t.Context(), []byte(key))
	require.NoError(c.t, err)
	return len(history.Records)
}

func TestAKeyspaceHasAShorterHistoryThanItsNeighbours(t *testing.T) {
	c, ctx := startCollected(t), t.Context()
	c.SplitTxn()
	c.PrefixKeyspace("long", []byte("long/"))
	c.PrefixKeyspace("short", []byte("short/"))
	id := c.shorten("short").ID

	var times [3]client.Timestamp
	late, err := c.Client().Begin(ctx)
	require.NoError(t, err)
	for i := range times {
		for _, key := range []string{"long/a", "outside", "short/a"} {
			times[i] = c.write(key, fmt.Sprint(i))
		}
	}
	requireValue := func(key string, i int) {
		value, err := c.readAt(times[i], key)
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint(i), value)
	}

	// A barrier keeps the second version.
	_, _, err = c.api.Hold(ctx, admin.HoldRequest{Name: "report", At: uint64(times[1]), TTL: "24h"})
	require.NoError(t, err)
	c.Advance(20 * time.Minute)
	c.awaitRefusal(times[0], "short/a", "0")
	requireValue("short/a", 1)
	shown := c.state().Keyspaces
	require.Len(t, shown, 1)
	require.Equal(t, "report", shown[0].HeldBy.Name)
	require.EqualValues(t, times[1], shown[0].SafePoint.Timestamp)

	_, _, err = c.api.Release(ctx, "report")
	require.NoError(t, err)
	c.RunGC()
	wait.Until(t, "only the newest version is left", func() bool { return c.versions("short/a") == 1 })
	requireValue("long/a", 0)
	requireValue("outside", 0)

	// Clients know only the cluster's safe point, so the stores must reject these.
	require.NoError(t, late.Put([]byte("short/b"), []byte("late")))
	require.ErrorIs(t, late.Commit(ctx), client.ErrTooOld)
	for _, err = range c.Client().Watch(ctx, client.Watch{After: client.Position{Time: times[0]}, Until: times[2]}) {
		if err != nil {
			break
		}
	}
	require.ErrorIs(t, err, client.ErrTooOld)

	// A hold between the two safe points is good only for the neighbours.
	barrier, _, err := c.api.Hold(ctx, admin.HoldRequest{Name: "report", At: uint64(times[0]), TTL: "24h"})
	require.NoError(t, err)
	require.Regexp(t, ": short$", barrier.Warning)

	pd, err := scheduler.New(ctx, []string{c.Endpoint()}, scheduler.Options{})
	require.NoError(t, err)
	defer pd.Close()
	for name, accepted := range map[string]bool{"export-1": true, "backup-1": false, fmt.Sprintf("keyspace-%d:job", id): false} {
		oldest, err := pd.UpdateServiceSafePoint(ctx, name, uint64(times[0]), time.Hour)
		require.NoError(t, err)
		require.Equal(t, accepted, oldest <= uint64(times[0]), name)
	}
	require.Len(t, c.state().Holds, 2)
}

func TestALockOutsideAShortKeyspaceKeepsItsOutcome(t *testing.T) {
	c := startCollected(t, testcluster.Stores(1))
	c.SplitTxn()
	_, commitPrimary := c.lock(time.Second, "short/a", "z")
	commitPrimary()
	c.PrefixKeyspace("short", []byte("short/"))
	c.write("short/a", "newer")

	c.shorten("short")
	c.Advance(5 * time.Minute) // before the cluster's round, which would also end the lock
	wait.Until(t, "the primary key's commit is collected", func() bool { return c.versions("short/a") == 1 })
	value, err := c.readAt(c.write("other", "1"), "z")
	require.NoError(t, err)
	require.NotEmpty(t, value)
}

func TestADroppedKeyspaceDoesNotPassItsFloorToANeighbour(t *testing.T) {
	c, ctx := startCollected(t, testcluster.Stores(1)), t.Context()
	c.SplitTxn()
	c.PrefixKeyspace("short", []byte("short/"))
	id := c.shorten("short").ID
	c.RunGC()

	keyspaces := keyspaceadmin.New(c.api)
	drop := func(names ...string) {
		for _, name := range names {
			_, _, err := keyspaces.Drop(ctx, name, keyspaceadmin.DropRequest{Now: true})
			require.NoError(t, err)
		}
		wait.Until(t, "the keyspaces are gone", func() bool {
			list, _, err := keyspaces.List(ctx)
			return err == nil && len(list.Keyspaces) == 0
		})
	}
	drop("short")

	pd, err := scheduler.New(ctx, []string{c.Endpoint()}, scheduler.Options{})
	require.NoError(t, err)
	defer pd.Close()
	merge := func() error {
		order := map[string]any{"name": "merge-region"}
		for field, key := range map[string]string{"source_region_id": "short/", "target_region_id": "a"} {
			r, err := pd.GetRegion(ctx, mvcc.EncodeKey([]byte(key)))
			if err != nil || r == nil { // the drop has just split it
				return cmp.Or(err, errors.New("the region is unknown"))
			}
			order[field] = r.Meta.Id
		}
		_, err := c.api.Do(ctx, http.MethodPost, "/pd/api/v1/operators", order, nil)
		return err
	}
	keptApart := func() bool { return strings.Contains(fmt.Sprint(merge()), "a dropped keyspace with a shorter history") }
	wait.Until(t, "the merge is rejected", keptApart)

	others := make([]string, 16)
	for i := range others {
		others[i] = fmt.Sprintf("z%02d", i)
		c.PrefixKeyspace(others[i], []byte(others[i]))
	}
	drop(others...)
	catalog, err := pd.Catalog(ctx)
	require.NoError(t, err)
	require.Nil(t, catalog.WithID(id), "later tombstones have replaced the keyspace's")
	wait.Until(t, "the merge is still rejected", keptApart)

	c.Advance(4 * time.Hour)
	c.RunGC()
	wait.Until(t, "the regions are merged", func() bool {
		_ = merge() // it fails if the checker has begun the same merge
		r, err := pd.GetRegion(ctx, mvcc.EncodeKey([]byte("short/")))
		return err == nil && r != nil && string(r.Meta.StartKey) < "short/"
	})
}
