package backups

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/quantity"
	"github.com/flotillakv/flotilla/tests/process"
)

// The data of a promoted standby. A tenth is in an etcd keyspace, where all keys have leases.
// The promotion renews each lease, so their number grows with the size.
const (
	largeValueBytes = 4 << 10
	etcdKeyspace    = "objects"
	keysPerLease    = 16
	keysPerRegion   = 32 << 20 / largeValueBytes
	fillers         = 8
)

// requireDiskFor checks the space for six replicas, a backup, and the Raft logs and compactions.
func requireDiskFor(t *testing.T, size quantity.Size) {
	disk, err := vfs.Default.GetDiskUsage(os.TempDir())
	require.NoError(t, err)
	if needed := 10 * uint64(size); disk.AvailBytes < needed {
		t.Fatalf("%s has %d MiB free, and a standby of %v needs %d MiB: set TMPDIR, or lower -sizes", os.TempDir(), disk.AvailBytes>>20, size, needed>>20)
	}
}

// measurePromotion promotes a standby right after its first load, while its engines still compact.
func measurePromotion(t *testing.T, size quantity.Size) {
	values := int(size / largeValueBytes)
	leases := values / 10 / keysPerLease
	keys := values - leases*keysPerLease
	chain := backUpAndLoseSource(t, keys, leases)

	standby := newMeasuredSite(t)
	_, took := standby.loadAsStandby(chain)
	t.Logf("first load of %v: %.1f s", size, took.Seconds())

	gateway, err := standby.cluster.LaunchEtcdGateway(standby.ctx, etcdKeyspace)
	require.NoError(t, err)
	etcd := dialEtcd(t, gateway.Etcd)
	standby.promoteUnderWrites(etcd)

	// A standby that lacked the data would be promoted just as fast.
	objects, err := etcd.Get(standby.ctx, "key/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	require.NoError(t, err)
	require.EqualValues(t, leases*keysPerLease, objects.Count)
	granted, err := etcd.Leases(standby.ctx)
	require.NoError(t, err)
	require.Len(t, granted.Leases, leases)
	empty, err := standby.IsEmpty(standby.ctx, largeKey(keys-1), largeKey(keys))
	require.NoError(t, err)
	require.False(t, empty, "the standby lacks the last key")
}

// backUpAndLoseSource fills a cluster, and returns the directory of its chain. It then kills the
// cluster, whose compactions would otherwise take CPU from the standby.
func backUpAndLoseSource(t *testing.T, keys, leases int) (chain string) {
	source, chain := newMeasuredSite(t), t.TempDir()
	require.NoError(t, source.cluster.CreateEtcdKeyspace(source.ctx, etcdKeyspace))
	gateway, err := source.cluster.StartEtcdGateway(source.ctx, etcdKeyspace)
	require.NoError(t, err)

	began := time.Now()
	etcd := dialEtcd(t, gateway.Etcd)
	source.fillLeases(etcd, leases)
	require.NoError(t, etcd.Close())
	source.fillLargeKeys(keys)
	t.Logf("the source has %d transactional keys, and %d keys of etcd's API with %d leases, after %.1f s",
		keys, leases*keysPerLease, leases, time.Since(began).Seconds())

	began = time.Now()
	source.incremental(chain, "--rate-limit=0")
	t.Logf("full backup: %.1f s", time.Since(began).Seconds())
	require.NoError(t, source.cluster.Kill())
	return chain
}

func dialEtcd(t *testing.T, address string) *clientv3.Client {
	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{address}, Logger: zap.NewNop()})
	require.NoError(t, err)
	t.Cleanup(func() { _ = etcd.Close() })
	return etcd
}

func largeKey(i int) []byte { return fmt.Appendf(nil, "key/%010d", i) }

func largeValue() []byte {
	value := make([]byte, largeValueBytes)
	rand.Read(value)
	return value
}

// fillLargeKeys splits the regions first, and gives each transaction the keys of one region.
func (s *site) fillLargeKeys(keys int) {
	const keysPerBatch = 128

	var bounds [][]byte
	for i := keysPerRegion; i < keys; i += keysPerRegion {
		bounds = append(bounds, largeKey(i))
	}
	require.NoError(s.t, s.Split(s.ctx, bounds))

	group, ctx := errgroup.WithContext(s.ctx)
	group.SetLimit(fillers)
	for first := 0; first < keys && ctx.Err() == nil; first += keysPerBatch {
		group.Go(func() error {
			var rows []bulk.Row
			for i := first; i < min(first+keysPerBatch, keys); i++ {
				rows = append(rows, bulk.Row{Key: largeKey(i), Value: largeValue()})
			}
			return s.Write(ctx, rows)
		})
	}
	require.NoError(s.t, group.Wait())
}

// fillLeases grants leases that outlast the run, and writes the keys of each lease in one request.
func (s *site) fillLeases(etcd *clientv3.Client, leases int) {
	group, ctx := errgroup.WithContext(s.ctx)
	group.SetLimit(fillers)
	for n := range leases {
		group.Go(func() error {
			lease, err := etcd.Grant(ctx, int64(24*time.Hour/time.Second))
			if err != nil {
				return err
			}

			var puts []clientv3.Op
			for i := range keysPerLease {
				puts = append(puts, clientv3.OpPut(string(largeKey(n*keysPerLease+i)), string(largeValue()), clientv3.WithLease(lease.ID)))
			}
			_, err = etcd.Txn(ctx).Then(puts...).Commit()
			return err
		})
	}
	require.NoError(s.t, group.Wait())
}

// promoteUnderWrites promotes a standby whose applications are connected, and keep trying to write.
func (s *site) promoteUnderWrites(etcd *clientv3.Client) {
	applications := []struct {
		name  string
		write func(context.Context) error
	}{
		{"a transactional client", func(ctx context.Context) error {
			return s.KV.Update(ctx, func(tx *client.Tx) error { return tx.Put([]byte("first"), []byte("write")) })
		}},
		{"a client of etcd's API", func(ctx context.Context) error {
			_, err := etcd.Put(ctx, "first", "write")
			return err
		}},
	}
	for _, a := range applications {
		ctx, cancel := context.WithTimeout(s.ctx, time.Second)
		require.Error(s.t, a.write(ctx), "%s writes before the promotion", a.name)
		cancel()
	}

	ctx, cancel := context.WithTimeout(s.ctx, 5*time.Minute)
	defer cancel()
	var writers errgroup.Group
	written, began := make([]time.Duration, len(applications)), time.Now()
	for i, a := range applications {
		writers.Go(func() error {
			err := process.Poll(ctx, 100*time.Millisecond, func() error { return a.write(ctx) })
			written[i] = time.Since(began)
			return err
		})
	}

	s.run("standby", "promote", "--yes")
	s.t.Logf("flotilla standby promote ends after %.1f s", time.Since(began).Seconds())
	require.NoError(s.t, writers.Wait())
	for i, a := range applications {
		s.t.Logf("first write of %s after %.1f s (goal 30 s)", a.name, written[i].Seconds())
	}
}
