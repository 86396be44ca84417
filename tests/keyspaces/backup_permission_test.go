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
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/testcluster"
	"github.com/flotillakv/flotilla/tests/rig"
)

var backupGrant = accessadmin.Request{Grants: []accessadmin.Grant{{User: "nightly", Right: accessadmin.Backup}}}

// backupStory is a cluster whose user nightly has only the permission to back up. It has the
// keyspace orders, which is newer than that grant.
type backupStory struct {
	*accessStory
	keyspaces *keyspaceadmin.Client
	router    *rig.Router
	kv        *client.Client // the administrator's
}

func startBackupStory(t *testing.T, stores int) *backupStory {
	t.Parallel()
	c := rig.Start(t, rig.Options{TLS: true, Stores: stores})
	c.AddCertificate("nightly", authority.Client)
	admin := c.As("admin")
	api := admin.Admin()
	s := &backupStory{
		accessStory: &accessStory{Cluster: c, t: t, ctx: rig.Context(t), api: api, access: accessadmin.New(api)},
		keyspaces:   keyspaceadmin.New(api), router: admin.Router(), kv: admin.KV(client.Options{AllKeyspaces: true}),
	}

	c.WaitReady()
	s.confirmed(s.access.Grant(s.ctx, backupGrant))
	s.confirmed(s.access.Enable(s.ctx))
	s.addKeyspace("orders", "")
	return s
}

// addKeyspace creates a keyspace with one transactional key.
func (s *backupStory) addKeyspace(name, prefix string) {
	_, _, err := s.keyspaces.Create(s.ctx, withAllKinds(name, prefix))
	s.confirmed(nil, nil, err)

	kv := s.As("admin").KV(client.Options{Keyspace: name})
	require.NoError(s.t, kv.Update(s.ctx, func(tx *client.Tx) error { return tx.Put([]byte("k"), []byte(name)) }))
}

func (s *backupStory) source(user string) backup.Cluster {
	return backup.Cluster{Endpoints: s.Endpoints(), TLS: new(s.Certs.Config(user))}
}

func (s *backupStory) options() backup.CreateOptions {
	return backup.CreateOptions{Options: backup.Options{StateDir: s.t.TempDir()}}
}

// requireRestores restores a backup into a new cluster, which must get the present permissions.
func (s *backupStory) requireRestores(dir string, keys int) {
	target := testcluster.Start(s.t, testcluster.Stores(1)).Endpoint()
	o := backup.RestoreOptions{Options: s.options().Options, WithoutPermissions: true}
	restored, err := backup.Restore(s.ctx, backup.Cluster{Endpoints: []string{target}}, dir, o)
	require.NoError(s.t, err)
	require.EqualValues(s.t, keys, restored.Keys)

	want, _, err := s.access.Show(s.ctx)
	require.NoError(s.t, err)
	got, _, err := accessadmin.New(rig.Plaintext(s.t, target).Admin()).Show(s.ctx)
	require.NoError(s.t, err)
	require.Equal(s.t, want.Grants, got.Grants)
	require.Equal(s.t, want.Revoked, got.Revoked)
}

func TestBackupPermissionGivesAnAdministratorsBackup(t *testing.T) {
	s := startBackupStory(t, 2)
	s.addKeyspace("paused", "p/")
	_, _, err := s.keyspaces.Disable(s.ctx, "paused")
	require.NoError(t, err)
	require.NoError(t, s.As("admin").KV(client.Options{Keyspace: "orders"}).Put(s.ctx, []byte("raw"), []byte("v")))
	s.confirmed(s.access.Grant(s.ctx, outsideGrant("shop")))
	s.confirmed(s.access.Revoke(s.ctx, s.BySerial("client")))
	keys := 3 + s.abandonTransactions("a/") + s.abandonTransactions("p/") + s.abandonTransactions(inOrders)

	// The backup passes a live transaction, although a secondary lock has expired.
	live := s.minuteAgo()
	s.prewrite(live, time.Hour, "live", "live")
	s.prewrite(live, time.Second, "live", "p/live")

	create := func(user, name, dir string) backup.Info {
		o := s.options()
		o.Keyspace, o.Compare = name, true
		o.Notify = func(text string) { assert.NotContains(t, text, "not recorded") }
		i, err := backup.Create(s.ctx, s.source(user), dir, o)
		require.NoError(t, err, "%s, keyspace %q", user, name)
		return backup.Info{Keys: i.Keys, Bytes: i.Bytes, Keyspaces: i.Keyspaces, Settings: i.Settings, Compared: i.Compared}
	}
	var dir string
	for _, name := range []string{"orders", "paused", ""} {
		dir = t.TempDir()
		own := create("nightly", name, dir) // it comes first, and so meets the locks
		require.Equal(t, create("admin", name, t.TempDir()), own)
	}
	s.commit(live, "live", "p/live")
	s.requireRestores(dir, keys)

	_, err = backup.Restore(s.ctx, s.source("nightly"), dir, backup.RestoreOptions{Options: s.options().Options})
	require.ErrorContains(t, err, "only an administrator")

	require.NoError(t, s.Schedulers[0].Close(s.ctx))
	s.ReplaceScheduler()
	wait.NoError(t, "the replacement has the grant", func() error {
		_, err := backup.Create(s.ctx, s.source("nightly"), t.TempDir(), s.options())
		return err
	})
}

func TestBackupPermissionFollowsTheCluster(t *testing.T) {
	s, dir := startBackupStory(t, 1), t.TempDir()
	s.addKeyspace("dropped", "d/")

	var end atomic.Uint64
	following, stop := context.WithCancelCause(s.ctx)
	o := backup.FollowOptions{Interval: 100 * time.Millisecond, Added: func(a backup.Added) { end.Store(a.Timestamp) }}
	o.CreateOptions = s.options()
	var job sync.WaitGroup
	job.Go(func() { stop(backup.Follow(following, s.source("nightly"), dir, o)) })
	defer job.Wait()
	defer stop(nil)

	catchUp := func() {
		now := s.now()
		wait.Until(t, "the chain reaches the present", func() bool { return end.Load() > now || following.Err() != nil })
		require.NoError(t, context.Cause(following))
	}
	catchUp()

	s.addKeyspace("later", "")
	_, _, err := s.keyspaces.Drop(s.ctx, "dropped", keyspaceadmin.DropRequest{Now: true})
	require.NoError(t, err)
	s.confirmed(s.access.Grant(s.ctx, outsideGrant("shop")))
	keys := 2 + s.abandonTransactions(inOrders)
	catchUp()

	s.confirmed(s.access.Revoke(s.ctx, backupGrant))
	job.Wait()
	require.Regexp(t, "may not read|permission denied", context.Cause(following))
	s.confirmed(s.access.Grant(s.ctx, backupGrant))
	s.requireRestores(dir, keys)

	released, err := backup.Release(s.ctx, s.source("nightly"), dir, backup.ReleaseOptions{})
	require.NoError(t, err)
	require.Len(t, released, 1)
}

func TestBackupPermissionLeavesAnAdministratorsChainAlone(t *testing.T) {
	s, dir := startBackupStory(t, 1), t.TempDir()
	extend := func(user string) error {
		o := backup.ChainOptions{CreateOptions: s.options()}
		o.Keyspace = "orders"
		_, err := backup.CreateIncremental(s.ctx, s.source(user), dir, o)
		return err
	}
	release := func(user string) error {
		_, err := backup.Release(s.ctx, s.source(user), dir, backup.ReleaseOptions{})
		return err
	}

	require.NoError(t, extend("admin"))
	require.ErrorContains(t, extend("nightly"), "cannot be continued")
	require.ErrorContains(t, release("nightly"), "belongs to another user")

	require.NoError(t, release("admin"))
	require.NoError(t, extend("nightly"))
	require.NoError(t, extend("nightly"))
}
