package gateway

import (
	"context"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	etcdpb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/security/authority"
)

// The backup lacks the lease's true deadline. The lease must neither end at once, nor last for the
// minutes by which its stored deadline is too late.
func TestALeaseThatWasRenewedInMemorySurvivesARestore(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	const ttl = 3 * time.Second

	from, to := startSecuredCluster(t), startSecuredCluster(t)
	createEtcdKeyspace(t, from.As("admin"), "k8s")
	createEtcdKeyspace(t, to.As("admin"), "k8s")

	original := from.startEtcd(t, "gateway")("admin")
	stop := original.keepAlive(original.putLeased("held", ttl))
	defer stop()
	original.putLeased("abandoned", ttl+time.Second)
	original.awaitCount("abandoned", 0)

	dir, o := t.TempDir(), backup.Options{StateDir: t.TempDir()}
	_, err := backup.Create(from.ctx, from.backupAs("admin"), dir, backup.CreateOptions{Options: o, Keyspace: "k8s"})
	require.NoError(t, err)
	stop()

	began := time.Now()
	result, err := backup.Restore(to.ctx, to.backupAs("admin"), dir, backup.RestoreOptions{Options: o, Keyspace: "k8s"})
	require.NoError(t, err)

	restored := to.startEtcd(t, "gateway")("admin")
	restored.awaitCount("held", 0)
	require.GreaterOrEqual(t, time.Since(began), ttl, "the lease's holder had no time to renew it")

	first, err := restored.Range(to.ctx, &etcdpb.RangeRequest{Key: []byte("held"), Revision: result.EtcdRevisions["k8s"]})
	require.NoError(t, err)
	require.Len(t, first.Kvs, 1)
}

func (c *securedCluster) backupAs(user string) backup.Cluster {
	return backup.Cluster{Endpoints: c.Endpoints(), TLS: new(authority.Files(filepath.Join(string(c.Certs), user)))}
}

// putLeased puts a key with a new lease, and returns the lease.
func (u *etcdUser) putLeased(key string, ttl time.Duration) int64 {
	lease, err := u.LeaseGrant(u.ctx, &etcdpb.LeaseGrantRequest{TTL: int64(ttl.Seconds())})
	require.NoError(u.t, err)
	require.NoError(u.t, errorOnly(u.Put(u.ctx, &etcdpb.PutRequest{Key: []byte(key), Lease: lease.ID})))
	return lease.ID
}

// keepAlive renews a lease until stop is called, or its stream fails.
func (u *etcdUser) keepAlive(id int64) (stop func()) {
	ctx, cancel := context.WithCancel(u.ctx)
	stream, err := u.LeaseKeepAlive(ctx)
	require.NoError(u.t, err)

	var renewer sync.WaitGroup
	renewer.Go(func() {
		for range time.Tick(100 * time.Millisecond) {
			if stream.Send(&etcdpb.LeaseKeepAliveRequest{ID: id}) != nil || errorOnly(stream.Recv()) != nil {
				return
			}
		}
	})
	return func() {
		cancel()
		renewer.Wait()
	}
}
