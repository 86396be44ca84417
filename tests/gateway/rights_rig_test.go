package gateway

import (
	"context"
	"crypto/x509/pkix"
	"encoding/json"
	"path/filepath"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/rig"
)

// foreignName is a user from an authority whose common names are not ASCII.
const foreignName = "Zoë & 商店"

// securedCluster is a scheduler, a store and a gateway with TLS. Rights are on: shop writes the
// keyspace orders, auditor reads it, and foreignName writes the keyspace posts.
type securedCluster struct {
	*rig.Cluster
	ctx          context.Context
	gateway      string
	access       *accessadmin.Client
	keyspaces    *keyspaceadmin.Client
	storeMetrics *prometheus.Registry

	tokens map[string]*accessadmin.NewToken // by name, like the certificates; nil while tokens are off
}

func startSecuredCluster(t *testing.T) *securedCluster {
	ctx := rig.Context(t)
	c := &securedCluster{ctx: ctx, storeMetrics: prometheus.NewRegistry()}
	c.Cluster = rig.Start(t, rig.Options{TLS: true, AdjustStore: func(_ int, o *node.Options) {
		o.Config.Security.AllowedCN = []string{"store", "admin", "client", "gateway", "unlisted", foreignName}
		o.Registry = c.storeMetrics
	}})

	api := c.As("admin").Admin()
	c.access, c.keyspaces = accessadmin.New(api), keyspaceadmin.New(api)
	for _, name := range []string{"orders", "posts"} {
		_, _, err := c.keyspaces.Create(ctx, keyspaceadmin.CreateRequest{Name: name, Kind: "both"})
		require.NoError(t, err)
	}
	c.issue("shop", "client", "shop")
	c.issue("auditor", "client", "auditor")
	c.issue("zoe", foreignName)
	_, _, err := c.access.Enable(ctx)
	require.NoError(t, err)
	c.change(t, c.access.Grant, accessadmin.Request{Grants: []accessadmin.Grant{
		{User: "shop", Right: "write", Keyspace: "orders"}, {User: "auditor", Right: "read", Keyspace: "orders"},
		{User: foreignName, Right: "write", Keyspace: "posts"},
		{User: "gateway", Right: "write", Keyspace: "orders"}, {User: "stranger", Right: "write", Keyspace: "orders"}, // to no effect
	}})
	c.gateway = c.startGateway(t, "gateway")
	return c
}

// startGateway returns the address of a new gateway with the named certificate.
func (c *securedCluster) startGateway(t *testing.T, name string, adjust ...func(*gateway.Options)) string {
	files := authority.Files(filepath.Join(string(c.Certs), name))
	o := gateway.Options{Addr: "127.0.0.1:0", Schedulers: c.Endpoints(), TLS: &files, Timeout: wait.Deadline}
	for _, change := range adjust {
		change(&o)
	}
	g, err := gateway.Start(c.ctx, o)
	require.NoError(t, err)
	t.Cleanup(g.Close)
	c.awaitOpen(t, g.Addr())
	return g.Addr()
}

// issue adds a certificate with any subject.
func (c *securedCluster) issue(name, commonName string, units ...string) {
	c.Issue(name, pkix.Name{CommonName: commonName, OrganizationalUnit: units}, rig.CertificateLife)
}

// change grants or revokes, and waits until the store enforces the result.
func (c *securedCluster) change(t *testing.T, do func(context.Context, accessadmin.Request) (*accessadmin.Access, json.RawMessage, error), r accessadmin.Request) {
	_, _, err := do(c.ctx, r)
	require.NoError(t, err)
	rig.WaitEnforced(t, c.access)
}
