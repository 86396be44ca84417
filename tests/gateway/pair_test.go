package gateway

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/securitytest"
	"github.com/flotillakv/flotilla/tests/rig"
)

// Until its follower has begun, a new standby has the role and the number of a site that serves.
func TestNobodyChoosesANewSiteOfAPair(t *testing.T) {
	t.Parallel()
	other := securitytest.New(t).Write(t, t.TempDir(), "admin", -time.Hour, time.Hour)
	ctx := rig.Context(t)
	c := rig.Start(t, rig.Options{TLS: true, AdjustScheduler: func(o *server.Options) {
		o.Config.Security.PairCAPath, o.Config.NewCluster.Permissions = other.CAPath, true
	}})

	// This user sees no grant of another.
	client := c.As("client").Scheduler()
	checkSite := func() error {
		catalog, err := client.Catalog(ctx)
		require.NoError(t, err)
		return catalog.CheckSite()
	}
	require.ErrorContains(t, checkSite(), "is a new site of a pair")

	grant := accessadmin.Grant{User: "shop", Right: accessadmin.Write, Outside: true}
	_, _, err := accessadmin.New(c.As("admin").Admin()).Grant(ctx, accessadmin.Request{Grants: []accessadmin.Grant{grant}})
	require.NoError(t, err)
	require.NoError(t, checkSite())
}
