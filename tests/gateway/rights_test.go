package gateway

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"math/big"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/caller"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

func TestRightsThroughAGateway(t *testing.T) { withEachCredential(t, testRights) }

// putKeys writes the key that certifiedUser needs.
func (c *securedCluster) putKeys(t *testing.T) {
	admin := c.user(t, c.gateway, "admin", "")
	for _, in := range []string{"orders", "posts"} {
		for _, txn := range []bool{false, true} {
			require.NoError(t, errorOnly(admin.kv.Put(c.ctx, &gatewaypb.PutRequest{Keyspace: in, Txn: txn, Key: []byte("k")})))
		}
	}
}

func testRights(t *testing.T, c *securedCluster) {
	c.putKeys(t)
	t.Run("users", c.concurrentUsersKeepTheirOwnRights)
	t.Run("recent users", c.theSchedulerKnowsTheUsersOfAGateway)
	t.Run("unlisted gateway", c.anUnlistedGatewayIsToldWhatToConfigure)
	t.Run("revoked right", c.aRevokedRightEndsWatches)
	t.Run("revoked caller", c.aRevokedCallerLearnsNothing)
	t.Run("revoked monitor", c.noPortServesARevokedCertificate)
	t.Run("revoked user", c.noPortServesARevokedUser)
	t.Run("next holder", c.onlyTheNextHolderOfANameIsServed)
	t.Run("expiry", c.expiringCertificatesAreFindings)
	t.Run("revoked gateway", c.aRevokedGatewayServesNobody)
	t.Run("quota", c.aQuotaLimitsTheCaller)
}

func (c *securedCluster) concurrentUsersKeepTheirOwnRights(t *testing.T) {
	c.issue("stranger", "stranger")
	c.addClient(t, "namesake", "admin")
	var all sync.WaitGroup
	defer all.Wait()
	for _, want := range []struct{ name, keyspace, reading, writing string }{
		{"shop", "orders", "", ""},
		{"zoe", "posts", "", ""},
		{"admin", "posts", "", ""},
		{"auditor", "orders", "", "auditor.* may not write"},
		{"shop", "posts", "shop.* may not read", "shop.* may not"},
		{"zoe", "orders", "商店.* may not read", "商店.* may not"},
		{"namesake", "orders", "may not read", "may not"},
		{"stranger", "orders", "cert-allowed-cn", "cert-allowed-cn"},
		{"gateway", "orders", "no rights of its own", "no rights of its own"},
	} {
		u := c.user(t, c.gateway, want.name, want.keyspace)
		all.Go(func() { u.expect(want.reading, want.writing) })
	}
}

func (c *securedCluster) theSchedulerKnowsTheUsersOfAGateway(t *testing.T) {
	invented := caller.Identify(&x509.Certificate{Subject: pkix.Name{CommonName: "invented"}, SerialNumber: big.NewInt(1)})
	_, err := c.As("client").Scheduler().IsBootstrapped(caller.WithRecent(c.ctx, []caller.Identity{invented}))
	require.NoError(t, err)

	c.addClient(t, "visitor", "visitor")
	c.user(t, c.gateway, "visitor", "orders").expect("may not read", "may not")
	visitor, admin := c.bySerial("visitor").Serials[0], c.BySerial("admin").Serials[0]

	wait.Passes(t, func(t *assert.CollectT) {
		a, text, err := c.access.Show(c.ctx)
		require.NoError(t, err)
		require.Contains(t, a.LockedOut, "visitor")
		require.Contains(t, string(text), visitor)
		require.NotContains(t, fmt.Sprint(a.Seen), admin)
		require.NotContains(t, a.LockedOut, "invented", "only a gateway may name callers")
	})
}

// Retries would end with the code unavailable.
func (c *securedCluster) anUnlistedGatewayIsToldWhatToConfigure(t *testing.T) {
	c.issue("unlisted", "unlisted")
	addr := c.startGateway(t, "unlisted")
	for _, name := range []string{"admin", "shop"} {
		c.user(t, addr, name, "orders").expect("cert-gateway-cn", "cert-gateway-cn")
	}
}

func (c *securedCluster) aRevokedRightEndsWatches(t *testing.T) {
	u := c.user(t, c.gateway, "auditor", "orders")
	denied := u.openWatches()
	c.change(t, c.access.Revoke, accessadmin.Request{Grants: []accessadmin.Grant{{User: "auditor", Right: "read", Keyspace: "orders"}}})
	u.expect("may not read", "may not")
	denied("may not read")
}

func (c *securedCluster) aRevokedCallerLearnsNothing(t *testing.T) {
	c.addClient(t, "lost", "shop")
	u, lost := c.user(t, c.gateway, "lost", "orders"), c.bySerial("lost")
	u.expect("", "")
	denied, why := u.openWatches(), lost.Serials[0]+" is revoked"
	c.change(t, c.access.Revoke, lost)
	denied(why)
	if c.hasTokens() {
		why = "is revoked" // a request with a bad token learns nothing about it
	}
	u.expect(why, why)
	c.user(t, c.gateway, "shop", "orders").expect("", "")

	awaitLookUp := func(want string) { // it reaches no store
		wait.Passes(t, func(t *assert.CollectT) {
			assert.ErrorContains(t, errorOnly(u.kv.Scan(u.ctx, &gatewaypb.ScanRequest{Keyspace: "missing"})), want)
		})
	}
	awaitLookUp(why)
	u.expect(why, why)
	c.change(t, c.access.Grant, lost)
	awaitLookUp("has no keyspace")
	u.expect("", "")
}

func (c *securedCluster) aRevokedGatewayServesNobody(t *testing.T) {
	c.issue("retired", "gateway")
	addr, retired := c.startGateway(t, "retired"), c.BySerial("retired")
	u := c.user(t, addr, "shop", "orders")
	u.expect("", "")
	denied, why := u.openWatches(), retired.Serials[0]+" is revoked"
	c.change(t, c.access.Revoke, retired)
	u.expect(why, why)
	denied(why)
	assert.ErrorContains(t, errorOnly(c.user(t, addr, "admin", "orders").watch(c.ctx, true)), why, "a new caller")
	c.user(t, c.gateway, "admin", "orders").expect("", "")
}

func (c *securedCluster) aQuotaLimitsTheCaller(t *testing.T) {
	_, _, err := c.keyspaces.SetQuota(c.ctx, "orders", keyspaceadmin.QuotaRequest{Requests: new(uint64(2))})
	require.NoError(t, err)
	u := c.user(t, c.gateway, "shop", "orders")
	wait.Passes(t, func(t *assert.CollectT) {
		require.NoError(t, errorOnly(u.kv.Scan(u.ctx, &gatewaypb.ScanRequest{Keyspace: "orders"})))
		metrics, err := c.storeMetrics.Gather()
		require.NoError(t, err)
		require.Contains(t, fmt.Sprint(metrics), "flotilla_server_quota_requests_total") // it appears with the first delay
	})
}
