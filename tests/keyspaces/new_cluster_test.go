package keyspaces

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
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
	kv := c.As("admin").KV(client.Options{})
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
