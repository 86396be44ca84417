package keyspaces

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/testcluster"
	"github.com/flotillakv/flotilla/tests/rig"
)

// protectedChain returns the URL of a chain with a layer, whose cluster had permissions on.
func protectedChain(t *testing.T, c *rig.Cluster, prefix string) string {
	dir := t.TempDir()
	o := backup.ChainOptions{CreateOptions: backup.CreateOptions{Options: backup.Options{StateDir: t.TempDir()}, Prefix: []byte(prefix)}}
	for range 2 {
		require.NoError(t, c.As("admin").KV(client.Options{}).Update(t.Context(), putOne))
		_, err := backup.CreateIncremental(t.Context(), backupAs(c, "admin"), dir, o)
		require.NoError(t, err)
	}
	return dir
}

// startOpen starts a cluster with TLS whose permissions are off, and returns a function that shows whether they are on.
func startOpen(t *testing.T) (_ *rig.Cluster, enabled func() bool) {
	c := rig.Start(t, rig.Options{TLS: true})
	c.AddCertificate("blog", authority.Client)
	return c, func() bool {
		access, _, err := accessadmin.New(c.As("admin").Admin()).Show(t.Context())
		return assert.NoError(t, err) && access.Enabled
	}
}

func TestARestoreTurnsPermissionsOnBeforeItLoadsAKey(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	source, ctx := startWithPermissions(t, "backup"), rig.Context(t)
	whole, part := protectedChain(t, source, ""), protectedChain(t, source, "k")
	target, enabled := startOpen(t)
	o := backup.RestoreOptions{Options: backup.Options{StateDir: t.TempDir()}}

	// These restores bring no grants.
	for user, dir := range map[string]string{"admin": part, "blog": whole} {
		_, err := backup.Restore(ctx, backupAs(target, user), dir, o)
		require.ErrorContains(t, err, "permissions were on in the backup's cluster", user)
	}
	require.False(t, enabled())

	var whileLoading []bool
	o.Progress = func(p backup.Progress) {
		if p.Step == "loading" {
			whileLoading = append(whileLoading, enabled())
		}
	}
	restored, err := backup.Restore(ctx, backupAs(target, "admin"), whole, o)
	require.NoError(t, err)
	require.EqualValues(t, 1, restored.Keys)
	require.NotEmpty(t, whileLoading)
	require.NotContains(t, whileLoading, false)
	require.ErrorContains(t, target.As("blog").KV(client.Options{}).Update(ctx, putOne), "permission denied")
}

func TestAPromotionTurnsPermissionsOn(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	ctx, dir := rig.Context(t), protectedChain(t, startWithPermissions(t, "backup"), "")

	// loadAndPromote returns the result of the first promotion that finds the load finished.
	loadAndPromote := func(standby backup.Cluster, o backup.PromoteOptions) (result backup.Promotion, err error) {
		following, stop := context.WithCancel(ctx)
		ended := make(chan error)
		go func() {
			ended <- backup.FollowAsStandby(following, standby, dir, backup.StandbyOptions{Options: backup.Options{StateDir: t.TempDir()}})
		}()
		defer func() { stop(); <-ended }()

		loaded := false
		o.StateDir, o.ClockDifference = t.TempDir(), time.Millisecond
		o.Confirm = func(backup.Promotion) error { loaded = true; return nil }
		wait.Until(t, "the standby has loaded the backup", func() bool {
			result, err = backup.Promote(ctx, standby, dir, o)
			return loaded
		})
		return result, err
	}

	secured, enabled := startOpen(t)
	result, err := loadAndPromote(backupAs(secured, "admin"), backup.PromoteOptions{})
	require.NoError(t, err)
	require.Empty(t, result.Warnings)
	require.True(t, enabled())

	plain := backup.Cluster{Endpoints: []string{testcluster.Start(t, testcluster.Stores(1)).Endpoint()}}
	_, err = loadAndPromote(plain, backup.PromoteOptions{})
	require.ErrorContains(t, err, "cannot be turned on here")
	result, err = loadAndPromote(plain, backup.PromoteOptions{WithoutPermissions: true})
	require.NoError(t, err)
	require.Contains(t, result.Warnings[0], "every client can read and write all keys")
}
