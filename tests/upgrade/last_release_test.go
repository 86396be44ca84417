package upgrade_test

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/release"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/process"
	"github.com/flotillakv/flotilla/tests/upgrade"
)

// The highest feature level of the last release, and the format of its directories at that level.
const (
	releasedLevel  = 8
	releasedFormat = releasedLevel + 1
)

// emptyEtcdRows is the number of rows that the last release writes when it creates an etcd keyspace.
const emptyEtcdRows = 4

// A cluster uses all features of its release while it is upgraded, and downgraded again. A short run
// has only the shape that flotilla init creates. It downgrades one store and one scheduler, and checks
// watches, range deletions and deadlines only in that mixture.
func TestRollingUpgradeFromTheLastReleaseAndBack(t *testing.T) {
	t.Parallel()
	for _, s := range []shape{{members: 3, tls: true, engine: "pebble"}, {engine: "badger"}} {
		t.Run(s.String(), func(t *testing.T) {
			if !s.tls {
				skipIfShort(t)
			}
			t.Parallel()
			b := startBank(t, released(t), s)
			b.startLocking()
			b.gainKeyspace()
			b.gainKind()
			b.deleterPaused = testing.Short() // each restart would wait for this slowest client
			b.startDeletingRanges()
			b.requireExpiry()
			if s.tls {
				out, err := b.Run(within(t, time.Minute), "access", "revoke", "--user", "former", "--yes")
				require.NoError(t, err, "%s", out)
			}

			// The first etcd keyspace raises the level to the highest of that release.
			require.NoError(t, b.CreateEtcdKeyspace(within(t, 2*time.Minute), "etcd"))
			b.otherRows = emptyEtcdRows
			// An enabled one would be compressed after the upgrade, which leaves no way back.
			out, err := b.Run(within(t, time.Minute), "keyspace", "disable", "etcd", "--yes")
			require.NoError(t, err, "%s", out)

			for _, role := range b.Roles() {
				b.roll(current(t), role)
				if role == b.Stores[0] {
					mixed := status(t, b.Cluster, "-o", "json")
					require.Contains(t, mixed, upgrade.LastRelease().Commit)
					require.Contains(t, mixed, release.Number())
				}
				if !testing.Short() {
					b.requireWatchSeesDeletions()
					b.requireExpiry()
				}
			}
			b.requireKind()
			b.requireOneRound(b.Stores)
			b.requireFollowersServe()
			awaitFormat(t, b.Cluster, b.dir, releasedFormat)
			before := identities(t, b.Cluster, b.dir)

			back := []*process.Role{b.Stores[0], b.Scheduler}
			if !testing.Short() {
				b.requireCollection()
				b.compact() // the release must read the files that this checkout writes
				back = b.Roles()
				slices.Reverse(back)
			}
			b.roll(released(t), back...)
			b.requireWatchSeesDeletions()
			b.requireExpiry()
			require.Equal(t, before, identities(t, b.Cluster, b.dir), "no byte has changed")
			b.finish()
		})
	}
}

// Gateways of both releases append to the same journal. A client of etcd's API creates keys through
// all three, and its watch must report each key once, in order.
func TestEtcdAPIDuringAnUpgradeFromTheLastRelease(t *testing.T) {
	t.Parallel()
	c, _, dir := startWith(t, shape{engine: "pebble"}.options(t, released(t)))
	ctx := within(t, 5*time.Minute)
	require.NoError(t, c.CreateEtcdKeyspace(ctx, "etcd"))

	var endpoints []string
	for range 3 {
		g, err := c.StartEtcdGateway(ctx, "etcd")
		require.NoError(t, err)
		endpoints = append(endpoints, g.Etcd)
	}
	etcd, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	require.NoError(t, err)
	defer etcd.Close()

	watch := etcd.Watch(ctx, "key/", clientv3.WithPrefix(), clientv3.WithRev(1))
	created, stop := createEtcdKeys(ctx, etcd)
	defer stop()

	roll := func(binary string, roles []*process.Role) {
		for _, role := range roles {
			replace(t, c, role, binary)
			goal := created.Load() + 30
			wait.Until(t, "the client creates more keys", func() bool { return created.Load() >= goal })
			requireEtcdRanges(ctx, t, etcd, goal)
		}
	}
	last := c.Gateways[2].Role
	roll(current(t), slices.DeleteFunc(c.Roles(), func(r *process.Role) bool { return r == last }))
	awaitFormat(t, c, dir, releasedFormat)

	// These stores get versions that repeat the heads of their values, and scans with hints. The last
	// gateway has kept the way back open.
	roll(released(t), c.Stores)
	roll(current(t), c.Stores)
	require.Zero(t, compressedRows(ctx, t, c))

	// The newer of these two backups hides the older job from the scheduler.
	flotilla := func(binary string, command ...string) (string, error) {
		out, err := exec.CommandContext(ctx, binary, append(command, c.Flags()...)...).CombinedOutput()
		return string(out), err
	}
	olderJob := []string{"backup", "create", t.TempDir(), "--incremental"}
	out, err := flotilla(released(t), olderJob...)
	require.NoError(t, err, out)
	out, err = flotilla(current(t), "backup", "create", t.TempDir())
	require.NoError(t, err, out)

	roll(current(t), []*process.Role{last})
	awaitFormat(t, c, dir, currentFormat)
	wait.Until(t, "new values are compressed", func() bool { return compressedRows(ctx, t, c) > 0 })

	// That release would take the compressed rows for damage. Its rebuild would delete them, and so would
	// its restore of a backup that it has made.
	for _, command := range [][]string{
		{"keyspace", "restart-history", "etcd", "--yes"},
		olderJob,
		{"backup", "create", t.TempDir(), "--keyspace", "etcd"},
	} {
		out, err := flotilla(released(t), command...)
		require.Error(t, err, out)
		require.Contains(t, out, "cannot read its compressed values")
	}
	requireEtcdRanges(ctx, t, etcd, created.Load())

	stop()

	requireEtcdKeys(t, watch, created.Load())
}

// compressedRows counts the folded keys of the keyspace etcd whose values are compressed.
func compressedRows(ctx context.Context, t *testing.T, c *process.Cluster) (n int) {
	rows, err := client.Dial(ctx, c.Endpoints(), c.TLS, client.Options{Keyspace: "etcd"})
	require.NoError(t, err)
	defer rows.Close()
	tx, err := rows.Begin(ctx)
	require.NoError(t, err)
	for row, err := range tx.Range(ctx, client.Prefix([]byte{etcdrow.Key})) {
		require.NoError(t, err)
		if etcdrow.IsCompressed(row.Value) {
			n++
		}
	}
	return n
}

// requireEtcdRanges reads the first keys of createEtcdKeys with and without values, and counts them.
func requireEtcdRanges(ctx context.Context, t *testing.T, etcd *clientv3.Client, n int64) {
	t.Helper()
	get := func(options ...clientv3.OpOption) *clientv3.GetResponse {
		response, err := etcd.Get(ctx, etcdKey(0), append(options, clientv3.WithRange(etcdKey(n)))...)
		require.NoError(t, err)
		require.Equal(t, n, response.Count)
		return response
	}

	get(clientv3.WithCountOnly())
	pairs := get().Kvs
	require.Len(t, pairs, int(n))
	for _, pair := range pairs {
		require.Equal(t, etcdValue(string(pair.Key)), string(pair.Value))
		pair.Value = nil
	}
	require.Equal(t, pairs, get(clientv3.WithKeysOnly()).Kvs)
}

// requireEtcdKeys requires that a watch reports the keys of createEtcdKeys once each, in order.
func requireEtcdKeys(t *testing.T, watch clientv3.WatchChan, created int64) {
	t.Helper()
	for seen := int64(0); seen < created; {
		response, open := <-watch
		require.True(t, open, "the watch has ended after %d of %d keys", seen, created)
		require.NoError(t, response.Err())
		for _, event := range response.Events {
			require.Equal(t, etcdKey(seen), string(event.Kv.Key))
			seen++
		}
	}
}

func etcdKey(n int64) string { return fmt.Sprintf("key/%08d", n) }

// etcdValue is long, so that stores keep it apart from its version, and upgraded keyspaces compress it.
func etcdValue(key string) string {
	return strings.Repeat(key, max(mvcc.ValueInline, etcdrow.LongValue)/len(key)+1)
}

// createEtcdKeys creates one key after another until stop is called, and counts those that were
// acknowledged.
func createEtcdKeys(ctx context.Context, etcd *clientv3.Client) (created *atomic.Int64, stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	created = new(atomic.Int64)

	var writer sync.WaitGroup
	writer.Go(func() {
		for ctx.Err() == nil {
			// The condition makes it safe to repeat a request whose gateway has stopped.
			key := etcdKey(created.Load())
			absent := clientv3.Compare(clientv3.Version(key), "=", 0)
			if _, err := etcd.Txn(ctx).If(absent).Then(clientv3.OpPut(key, etcdValue(key))).Commit(); err == nil {
				created.Add(1)
			}
		}
	})

	return created, func() {
		cancel()
		writer.Wait()
	}
}
