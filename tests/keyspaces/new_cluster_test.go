package keyspaces

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/rig"
)

// startWithPermissions starts a cluster with the section new-cluster of a production cluster.
func startWithPermissions(t *testing.T, backupUser string) *rig.Cluster {
	c := rig.Start(t, rig.Options{TLS: true, AdjustScheduler: func(o *server.Options) {
		o.Config.NewCluster = server.NewClusterConfig{
			Kind: "transactional", Permissions: true, BackupUsers: []string{backupUser},
		}
	}})
	c.AddCertificate(backupUser, authority.Client)
	c.AddCertificate("shop", authority.Client)
	return c
}

func requireAccess(t *testing.T, c *rig.Cluster, enabled bool, grants ...accessadmin.Grant) {
	t.Helper()
	access := accessadmin.New(c.As("admin").Admin())
	var shown *accessadmin.Access
	wait.Passes(t, func(attempt *assert.CollectT) {
		var err error
		shown, _, err = access.Show(t.Context())
		require.NoError(attempt, err)
	})
	require.Equal(t, enabled, shown.Enabled)
	require.ElementsMatch(t, grants, shown.Grants)
}

func putOne(tx *client.Tx) error { return tx.Put([]byte("k"), []byte("v")) }

func TestTheSectionNewClusterAppliesOnce(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	c, ctx := startWithPermissions(t, "backup"), rig.Context(t)
	require.ErrorContains(t, c.As("shop").KV(client.Options{}).Update(ctx, putOne), "permission denied")
	kv := c.As("admin").KV(client.Options{RawOnly: true})
	require.ErrorContains(t, kv.Put(ctx, []byte("raw"), []byte("v")), "transaction")
	require.NoError(t, kv.Update(ctx, putOne))
	grant := accessadmin.Grant{User: "backup", Right: accessadmin.Backup}
	requireAccess(t, c, true, grant)

	access := accessadmin.New(c.As("admin").Admin())
	_, _, err := access.Revoke(ctx, accessadmin.Request{Grants: []accessadmin.Grant{grant}})
	require.NoError(t, err)
	_, _, err = access.Disable(ctx)
	require.NoError(t, err)
	rig.WaitEnforced(t, access)

	require.NoError(t, c.Schedulers[0].Close(ctx))
	c.StartScheduler(0)
	requireAccess(t, c, false)

	c.ReplaceScheduler()
	requireAccess(t, c, false)
}

func backupAs(c *rig.Cluster, user string) backup.Cluster {
	return backup.Cluster{Endpoints: c.Endpoints(), TLS: new(c.Certs.Config(user))}
}

// follow backs a cluster up continuously. Its result waits until the backup has reached the present.
func follow(t *testing.T, c *rig.Cluster, user, dir string) (catchUp func()) {
	var last atomic.Pointer[backup.Added]
	o := backup.FollowOptions{Interval: 50 * time.Millisecond, Added: func(a backup.Added) { last.Store(&a) }}
	o.StateDir, o.Notify = t.TempDir(), func(text string) { t.Log(text) }

	var job sync.WaitGroup
	job.Go(func() { assert.ErrorIs(t, backup.Follow(t.Context(), backupAs(c, user), dir, o), context.Canceled) })
	t.Cleanup(job.Wait)

	return func() {
		now, err := c.As("admin").KV(client.Options{}).Now(t.Context())
		require.NoError(t, err)
		wait.Until(t, "the backup reaches the present", func() bool {
			return t.Failed() || last.Load() != nil && last.Load().Timestamp >= uint64(now)
		})
		require.False(t, t.Failed())
	}
}

func TestANewClusterIsRestoredWhileItsOwnBackupRuns(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	old, ctx, dir := startWithPermissions(t, "backup"), rig.Context(t), t.TempDir()
	api := old.As("admin").Admin()
	grants := []accessadmin.Grant{{User: "backup", Right: accessadmin.Backup}}
	for _, req := range []keyspaceadmin.CreateRequest{{Name: "shop"}, {Name: "volume", Prefix: []byte("v/")}} {
		_, _, err := keyspaceadmin.New(api).Create(ctx, req)
		require.NoError(t, err)
		require.NoError(t, old.As("admin").KV(client.Options{Keyspace: req.Name}).Update(ctx, putOne))
		grants = append(grants, accessadmin.Grant{User: "shop", Right: accessadmin.Write, Keyspace: req.Name})
	}
	_, _, err := accessadmin.New(api).Grant(ctx, accessadmin.Request{Grants: grants})
	require.NoError(t, err)
	_, _, err = keyspaceadmin.New(api).Disable(ctx, "volume")
	require.NoError(t, err)
	_, _, err = accessadmin.New(api).Disable(ctx) // which a restore must not copy
	require.NoError(t, err)
	follow(t, old, "backup", dir)()

	// The second round restores what the first round's job has written during its restore.
	for _, user := range []string{"second", "third"} {
		c, own := startWithPermissions(t, user), t.TempDir()
		catchUp := follow(t, c, user, own)
		catchUp()

		o := backup.RestoreOptions{Options: backup.Options{StateDir: t.TempDir()}}
		restored, err := backup.Restore(ctx, backupAs(c, "admin"), dir, o)
		require.NoError(t, err)
		require.EqualValues(t, 2, restored.Keys)

		grants = append(grants, accessadmin.Grant{User: user, Right: accessadmin.Backup})
		requireAccess(t, c, true, grants...)
		catchUp()
		dir = own
	}
}
