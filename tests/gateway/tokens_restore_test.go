package gateway

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/backup"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

// The backup cannot know whether one of its tokens was revoked later.
func TestARestoreRevivesNoToken(t *testing.T) {
	t.Parallel()
	from := startTokenCluster(t)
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
