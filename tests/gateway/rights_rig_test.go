package gateway

import (
	"context"
	"crypto/x509/pkix"
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	scheduler "github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/process"
)

// foreignName is a user from an authority whose common names are not ASCII.
const foreignName = "Zoë & 商店"

// securedCluster is a scheduler, a store and a gateway with TLS. Rights are on: shop writes the
// keyspace orders, auditor reads it, and foreignName writes the keyspace posts.
type securedCluster struct {
	ctx                context.Context
	certs              authority.Dir
	scheduler, gateway string
	access             *accessadmin.Client
	keyspaces          *keyspaceadmin.Client
	storeMetrics       *prometheus.Registry
}

func startSecuredCluster(t *testing.T) *securedCluster {
	ctx, cancel := context.WithTimeout(context.Background(), 5*patience)
	t.Cleanup(cancel)
	offset, err := process.FreeOffset(2)
	require.NoError(t, err)
	c := &securedCluster{ctx: ctx, certs: authority.Dir(t.TempDir()), scheduler: process.Loopback(process.StorePort + offset + 1)}
	require.NoError(t, c.certs.Init(nil, time.Hour))
	c.startServers(t, process.Loopback(process.StorePort+offset))

	web, err := new(c.certs.Config("admin")).HTTPClient(nil)
	require.NoError(t, err)
	t.Cleanup(web.CloseIdleConnections)
	api := admin.NewClient("https://"+c.scheduler, web.Do)
	c.access, c.keyspaces = accessadmin.New(api), keyspaceadmin.New(api)
	for _, name := range []string{"orders", "posts"} {
		_, _, err := c.keyspaces.Create(ctx, keyspaceadmin.CreateRequest{Name: name})
		require.NoError(t, err)
	}
	c.issue(t, "shop", "client", "shop")
	c.issue(t, "auditor", "client", "auditor")
	c.issue(t, "zoe", foreignName)
	_, _, err = c.access.Enable(ctx)
	require.NoError(t, err)
	c.change(t, c.access.Grant, accessadmin.Request{Grants: []accessadmin.Grant{
		{User: "shop", Right: "write", Keyspace: "orders"}, {User: "auditor", Right: "read", Keyspace: "orders"},
		{User: foreignName, Right: "write", Keyspace: "posts"},
		{User: "gateway", Right: "write", Keyspace: "orders"}, {User: "stranger", Right: "write", Keyspace: "orders"}, // to no effect
	}})
	c.gateway = c.startGateway(t, "gateway")
	return c
}

func (c *securedCluster) startServers(t *testing.T, storeAddr string) {
	m := scheduler.DefaultConfig()
	m.DataDir, m.ClientURLs, m.StatusAddr, m.Security = t.TempDir(), "https://"+c.scheduler, "", c.certs.Config("scheduler")
	m.Replication.MaxReplicas = 1
	member, err := scheduler.Start(c.ctx, scheduler.Options{Config: m, Host: scheduler.Host{NoSync: true}})
	require.NoError(t, err)
	t.Cleanup(func() { _ = member.Close(c.ctx) })

	n := node.DefaultConfig()
	n.Server.Addr, n.Server.StatusAddr, n.PD.Endpoints, n.Security = storeAddr, "", []string{c.scheduler}, c.certs.Config("store")
	n.Storage.DataDir, n.Storage.ReserveSpace, n.Storage.MemoryLimit = t.TempDir(), 0, node.DefaultMemoryLimit(&n, 4)
	n.Security.AllowedCN = []string{"store", "admin", "client", "gateway", "unlisted", foreignName}
	c.storeMetrics = prometheus.NewRegistry()
	store, err := node.Start(c.ctx, node.Options{Config: n, Registry: c.storeMetrics})
	require.NoError(t, err)
	t.Cleanup(func() { _ = store.Kill(c.ctx) })
	require.Eventually(t, store.Ready, patience, 10*time.Millisecond)
}

// startGateway returns the address of a new gateway with the named certificate.
func (c *securedCluster) startGateway(t *testing.T, name string) string {
	files := authority.Files(filepath.Join(string(c.certs), name))
	g, err := gateway.Start(c.ctx, gateway.Options{Addr: "127.0.0.1:0", Schedulers: []string{c.scheduler}, TLS: &files, Timeout: patience})
	require.NoError(t, err)
	t.Cleanup(g.Close)
	return g.Addr()
}

// issue adds a certificate with any subject.
func (c *securedCluster) issue(t *testing.T, name, commonName string, units ...string) {
	signer, err := c.certs.Load()
	require.NoError(t, err)
	dir, now := filepath.Join(string(c.certs), name), time.Now()
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, signer.Issue(dir, authority.Request{
		Subject: pkix.Name{CommonName: commonName, OrganizationalUnit: units}, Hosts: []string{"127.0.0.1"}, From: now.Add(-time.Hour), To: now.Add(time.Hour),
	}))
}

// certificate returns the request that revokes or admits the named certificate.
func (c *securedCluster) certificate(t *testing.T, name string) accessadmin.Request {
	found, err := c.certs.Certificate(name)
	require.NoError(t, err)
	return accessadmin.Request{Serials: []string{found.SerialNumber.Text(16)}}
}

// change grants or revokes, and waits until the store enforces the result.
func (c *securedCluster) change(t *testing.T, do func(context.Context, accessadmin.Request) (*accessadmin.Access, json.RawMessage, error), r accessadmin.Request) {
	_, _, err := do(c.ctx, r)
	require.NoError(t, err)
	wait.Passes(t, func(t *assert.CollectT) {
		a, _, err := c.access.Show(c.ctx)
		require.NoError(t, err)
		require.Empty(t, a.Unconfirmed)
	})
}
