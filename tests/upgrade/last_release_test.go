package upgrade_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/internal/release"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	// fourthFormat is the format of data directories that have deadlines and kinds of keyspaces.
	fourthFormat = 7

	// latestFormat is the format after the revocation of a user. Only a cluster with TLS reaches it.
	latestFormat = 8
)

func TestRollingUpgradeFromTheLastReleaseAndBack(t *testing.T)   { rollAndBack(t, latest) }
func TestRollingUpgradeFromTheFourthReleaseAndBack(t *testing.T) { rollAndBack(t, fourth) }

// rollAndBack lets a cluster use all features of its release while it is upgraded, and downgraded again.
// A short run has only the shape that flotilla init creates. It downgrades one store and one
// scheduler, and checks watches, range deletions and deadlines only in that mixture.
func rollAndBack(t *testing.T, from *released) {
	t.Parallel()
	for _, s := range []shape{{members: 3, tls: true, engine: "pebble"}, {}} {
		t.Run(s.String(), func(t *testing.T) {
			if s == (shape{}) {
				skipIfShort(t)
			}
			t.Parallel()
			b := startBank(t, from.binary(t), s)
			b.startLocking()
			b.gainKeyspace()
			b.gainKind()
			b.deleterPaused = testing.Short() // each restart would wait for this slowest client
			b.startDeletingRanges()
			b.requireExpiry(fourthFormat)

			format := fourthFormat
			if from == latest && s.tls {
				out, err := b.Run(within(t, time.Minute), "access", "revoke", "--user", "former", "--yes")
				require.NoError(t, err, "%s", out)
				format = latestFormat
				awaitFormat(t, b.Cluster, b.dir, format)
			}
			before := identities(t, b.Cluster, b.dir)

			for _, role := range b.Roles() {
				b.roll(current(t), role)
				if role == b.Stores[0] {
					mixed := status(t, b.Cluster, "-o", "json")
					require.Contains(t, mixed, from.Commit)
					require.Contains(t, mixed, release.Number())
				}
				if !testing.Short() {
					b.requireWatchSeesDeletionsIn(format)
					b.requireExpiry(format)
				}
			}
			b.requireKind()
			b.requireOneRound(b.Stores)

			back := b.Roles()
			slices.Reverse(back)
			if testing.Short() {
				back = []*process.Role{b.Stores[0], b.Scheduler}
			}
			b.roll(from.binary(t), back...)
			b.requireWatchSeesDeletionsIn(format)
			b.requireExpiry(format)
			require.Equal(t, before, identities(t, b.Cluster, b.dir), "no byte has changed")
			b.finish()
		})
	}
}

func TestEtcdAPIDuringAnUpgradeFromTheLastRelease(t *testing.T)   { rollUnderEtcdAPI(t, latest) }
func TestEtcdAPIDuringAnUpgradeFromTheFourthRelease(t *testing.T) { rollUnderEtcdAPI(t, fourth) }

// rollUnderEtcdAPI lets gateways of both releases append to the same journal. A client of etcd's API
// creates keys through all three, and its watch must report each key once, in order.
func rollUnderEtcdAPI(t *testing.T, from *released) {
	t.Parallel()
	c, _, _ := startWith(t, shape{engine: "pebble"}.options(t, from.binary(t)))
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
	roll(current(t), c.Roles())

	// These stores get versions that repeat the heads of their values, and scans with hints.
	roll(from.binary(t), c.Stores)
	stop()

	requireEtcdKeys(t, watch, created.Load())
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

// etcdValue is long, so that stores keep it apart from its version.
func etcdValue(key string) string { return strings.Repeat(key, mvcc.ValueInline/len(key)+1) }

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
