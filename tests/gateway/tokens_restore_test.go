package gateway

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/securitytest"
	"github.com/flotillakv/flotilla/tests/rig"
)

// The backup cannot know whether one of its tokens was revoked later.
func TestARestoreRevivesNoToken(t *testing.T) {
	t.Parallel()
	from := startTokenCluster(t)
	from.pair(t) // so the backup has the hashes
	from.putKeys(t)

	var notes string
	dir, o := t.TempDir(), backup.Options{StateDir: t.TempDir(), Notify: func(text string) { notes += text }}
	require.NoError(t, errorOnly(backup.Create(from.ctx, from.backupAs("admin"), dir, backup.CreateOptions{Options: o})))

	to := &securedCluster{Cluster: rig.Start(t, rig.Options{TLS: true})}
	require.NoError(t, errorOnly(backup.Restore(from.ctx, to.backupAs("admin"), dir, backup.RestoreOptions{Options: o})))
	require.Regexp(t, "tokens are not restored.* auditor, shop", notes)

	access, _, err := accessadmin.New(to.As("admin").Admin()).Show(from.ctx)
	require.NoError(t, err)
	require.NotEmpty(t, access.Grants)
	require.Empty(t, access.Tokens)
	require.False(t, access.TokensEnabled)
}

// pair restarts the scheduler with another site's CA. Only a caller who may back up then sees hashes.
func (c *securedCluster) pair(t *testing.T) {
	other := securitytest.New(t).Write(t, t.TempDir(), "admin", -time.Hour, time.Hour)
	require.NoError(t, c.Schedulers[0].Close(c.ctx))
	c.StartScheduler(0, func(config *server.Config) { config.Security.PairCAPath = other.CAPath })

	admin := c.As("admin").Scheduler()
	wait.Until(t, "the catalog has the hashes", func() bool {
		catalog, err := admin.Catalog(c.ctx)
		return err == nil && catalog.Access.Tokens[0].Hash != ""
	})
	visible, err := c.As("shop").Scheduler().Catalog(c.ctx)
	require.NoError(t, err)
	require.Empty(t, visible.Access.Tokens)
}
