package keyspaces

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/gcpb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/rig"
)

func TestAccessOfARevokedAdministratorToAReplacementScheduler(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	c, ctx := rig.Start(t, rig.Options{TLS: true, Stores: 3}), rig.Context(t)
	c.AddCertificate("former", authority.Admin)
	present, former := c.As("admin").Admin(), c.As("former").Admin()
	_, _, err := accessadmin.New(present).Revoke(ctx, c.BySerial("former"))
	require.NoError(t, err)
	c.AddCertificate("alice", authority.Admin)
	_, _, err = accessadmin.New(present).RevokeUser(ctx, "alice")
	require.NoError(t, err)
	rig.WaitEnforced(t, accessadmin.New(present))

	configure := func(api *admin.Client) error {
		_, err := api.ChangeSettings(ctx, map[string]any{"schedule.leader-schedule-limit": 77})
		return err
	}
	recoverQuorum := func(api *admin.Client) error {
		_, _, err := api.Recover(ctx, admin.RecoveryRequest{}) // the route itself rejects it
		return err
	}
	const waits = "accepts no changes"

	for _, s := range c.Stores {
		require.NoError(t, s.Kill(ctx))
	}
	c.ReplaceScheduler()
	wait.Until(t, "the replacement leads", c.Schedulers[0].Leading)
	require.ErrorContains(t, configure(former), waits)
	require.ErrorContains(t, recoverQuorum(former), waits)
	conn := c.As("former").Dial(c.Schedulers[0].Addr())
	for _, method := range []string{
		gcpb.SetGCBarrier, gcpb.DeleteGCBarrier, gcpb.AdvanceTxnSafePoint, "/etcdserverpb.KV/Put",
		"/pdpb.PD/UpdateServiceGCSafePoint", "/pdpb.PD/SplitRegions", "/pdpb.PD/ScatterRegion",
	} {
		empty := new(pdpb.GetMembersRequest)
		require.ErrorContains(t, conn.Invoke(ctx, method, empty, empty), waits, method)
	}

	// One store is too few for the adoption, but its copy says who may recover the cluster.
	c.StartStore(0)
	wait.Passes(t, func(t *assert.CollectT) { require.ErrorContains(t, recoverQuorum(former), "is revoked") })
	require.ErrorContains(t, recoverQuorum(present), "no store is named")
	_, _, err = keyspaceadmin.New(present).AcceptLoss(ctx)
	require.ErrorContains(t, err, "nothing was changed")
	require.ErrorContains(t, configure(former), waits)

	c.StartStore(1)
	c.StartStore(2)
	wait.NoError(t, "the scheduler accepts changes", func() error { return configure(present) })
	require.ErrorContains(t, configure(former), "is revoked")
	require.ErrorContains(t, configure(c.As("alice").Admin()), "is revoked")
}
