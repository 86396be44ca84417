package cli

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/network"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/authority"
)

// openTLSCluster opens a cluster that has used all features of its release.
func openTLSCluster(t *testing.T, r recording) {
	c := startTLSCluster(t, r, r.dir)
	c.requireRecorded()
	require.Contains(t, c.as("admin").output("gc", "show"), "kept")

	if since(r.commit, "0.5.0") {
		c.awaitStatus("app.token", http.StatusOK)
		c.awaitStatus("revoked.token", http.StatusUnauthorized)
		c.awaitStatus("former.token", http.StatusUnauthorized)
	}

	// Before 0.5.0, a certificate has no time of creation to compare with that of the revocation.
	c.as("admin").output("access", "revoke", "--user", "reader", "--yes")
	c.requireDenied("reader", "revoked", "get", "--keyspace", "orders", "cart")
}

// restoreChain restores a full backup of that cluster, and a layer. A restore brings no token back.
func restoreChain(t *testing.T, r recording) {
	c := startTLSCluster(t, r, t.TempDir())
	c.as("admin").output("restore", r.dir, "--old-raw-keys", "--apply-settings", "--state-dir", t.TempDir())
	c.requireRecorded()
}

// A tlsCluster has a scheduler, a store and a gateway. Its authority is new, so the recordings need no
// private key, and it does not matter when their certificates expire.
type tlsCluster struct {
	t            *testing.T
	commit       string
	files        string // the folder of the recording
	certificates authority.Dir
	scheduler    string
	gateway      *gateway.Server
}

func startTLSCluster(t *testing.T, r recording, dir string) *tlsCluster {
	c := &tlsCluster{t: t, commit: r.commit, files: filepath.Dir(r.name), certificates: authority.Dir(t.TempDir())}
	require.NoError(t, c.certificates.Init(nil, 24*time.Hour))
	for _, user := range []string{"app", "reader", "stolen", "former"} {
		c.signAgain(user)
	}

	ctx, cancel := context.WithTimeout(t.Context(), wait.Deadline)
	defer cancel()
	cluster, err := embedded.Start(ctx, embedded.Options{
		Dir: dir, Stores: 1,
		AdjustScheduler: func(o *server.Options) {
			o.Config.ClientURLs = strings.Replace(o.Config.ClientURLs, "http:", "https:", 1)
			o.Config.Security = c.certificates.Config("scheduler")
		},
		AdjustStore: func(_ int, o *node.Options) { o.Config.Security = c.certificates.Config("store") },
	})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, cluster.Close(context.Background())) })
	c.scheduler = cluster.Endpoint()
	return c
}

// signAgain creates a user's folder from the recorded certificate. The name, the serial number and the
// start of the validity stay, because revocations refer to them.
func (c *tlsCluster) signAgain(user string) {
	t := c.t
	require.NoError(t, c.certificates.Add(user, authority.Client, nil, time.Hour))
	files := c.certificates.Config(user)
	fresh, err := tls.LoadX509KeyPair(files.CertPath, files.KeyPath)
	require.NoError(t, err)
	signer, err := tls.LoadX509KeyPair(c.certificates.KeyPath(), c.certificates.KeyPath())
	require.NoError(t, err)

	block, _ := pem.Decode([]byte(readRecorded(t, filepath.Join(c.files, user+".pem"))))
	recorded, err := x509.ParseCertificate(block.Bytes)
	require.NoError(t, err)
	recorded.NotAfter = fresh.Leaf.NotAfter
	block.Bytes, err = x509.CreateCertificate(rand.Reader, recorded, signer.Leaf, fresh.Leaf.PublicKey, signer.PrivateKey)
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(files.CertPath, pem.EncodeToMemory(block), 0o600))
}

func (c *tlsCluster) as(user string) commandLine {
	files := c.certificates.Config(user)
	return commandLine{c.t, []string{
		"--scheduler", c.scheduler, "--ca-path", files.CAPath, "--cert-path", files.CertPath, "--key-path", files.KeyPath,
	}}
}

// requireRecorded checks what both the cluster and its backup hold.
func (c *tlsCluster) requireRecorded() {
	t, admin := c.t, c.as("admin")
	admin.requireKeys(filepath.Join(c.files, "keys.expected"), "--txn")
	admin.requireSettings()
	admin.requireKeyspaces()
	c.requirePermissions()

	if since(c.commit, "0.4.0") {
		require.Regexp(t, `archivist +backup`, admin.output("access", "show"))
		require.Regexp(t, `^yes\s.*\d{10}`, admin.output("kv", "get", "--keyspace", "sessions", "--ttl", "open"))
		wait.Until(t, "the key with the short deadline is gone", func() bool {
			code, _, _ := admin.try("kv", "get", "--keyspace", "sessions", "closed")
			return code == command.ExitNotFound
		})
		c.startGateway()
		c.requireEtcdKeys()
	}
	if since(c.commit, "0.5.0") {
		require.Regexp(t, `gc.life-time.*(7d|168h)`, admin.output("config", "show"))
		c.requireDenied("former", "revoked", "get", "--keyspace", "orders", "cart")
	}
}

func (c *tlsCluster) requirePermissions() {
	c.as("app").output("kv", "put", "--keyspace", "orders", "--txn", "paid", "yes")
	require.Equal(c.t, "yes\n", c.as("reader").output("kv", "get", "--keyspace", "orders", "--txn", "paid"))

	c.requireDenied("reader", "reader", "put", "--keyspace", "orders", "cart", "nothing")
	c.requireDenied("app", "app", "get", "--keyspace", "vol", "--txn", "inode")
	c.requireDenied("stolen", "revoked", "get", "--keyspace", "orders", "cart")
}

// requireDenied runs a subcommand of `flotilla kv`, whose error must contain a word.
func (c *tlsCluster) requireDenied(user, word string, args ...string) {
	c.t.Helper()
	code, _, failed := c.as(user).try(append([]string{"kv"}, args...)...)
	require.Equal(c.t, command.ExitDenied, code, "%s: %v: %s", user, args, failed)
	require.Contains(c.t, failed, word)
}

func (c *tlsCluster) startGateway() {
	var err error
	c.gateway, err = gateway.Start(c.t.Context(), gateway.Options{
		Addr: "127.0.0.1:0", Schedulers: []string{c.scheduler}, TLS: new(c.certificates.Config("gateway")),
		Etcd: []gateway.EtcdEndpoint{{Keyspace: "etcd", Addr: "127.0.0.1:0"}},
	})
	require.NoError(c.t, err)
	c.t.Cleanup(c.gateway.Close)
}

func (c *tlsCluster) clientConfig() *tls.Config {
	files := c.certificates.Config("app")
	config, err := files.HTTPClientConfig()
	require.NoError(c.t, err)
	return config
}

// requireEtcdKeys checks the keys with their revisions, and that the lease still owns its key.
func (c *tlsCluster) requireEtcdKeys() {
	t := c.t
	ctx, cancel := context.WithTimeout(t.Context(), wait.Deadline)
	defer cancel()
	etcd, err := clientv3.New(clientv3.Config{Endpoints: []string{c.gateway.EtcdAddr("etcd")}, TLS: c.clientConfig(), Logger: zap.NewNop()})
	require.NoError(t, err)
	defer etcd.Close()

	list := func() (keys []string) {
		wait.NoError(t, "the gateway serves the keyspace", func() error {
			response, err := etcd.Get(ctx, "", clientv3.WithPrefix())
			if err != nil {
				return err
			}
			for _, k := range response.Kvs {
				keys = append(keys, fmt.Sprintf("%s=%s, revisions %d to %d, lease %d", k.Key, k.Value, k.CreateRevision, k.ModRevision, k.Lease))
			}
			return nil
		})
		return keys
	}
	want := []string{"a=2, revisions 2 to 3, lease 0", "c=1, revisions 6 to 6, lease 77"}
	require.Equal(t, want, list())

	renewed, err := etcd.KeepAliveOnce(ctx, 77)
	require.NoError(t, err)
	require.EqualValues(t, 100*365*24*60*60, renewed.TTL)
	_, err = etcd.Revoke(ctx, 77)
	require.NoError(t, err)
	require.Equal(t, want[:1], list())
}

// awaitStatus reads a key through the gateway, with a recorded token in place of a certificate.
func (c *tlsCluster) awaitStatus(tokenFile string, want int) {
	t := c.t
	t.Helper()
	config := c.clientConfig()
	config.Certificates, config.GetClientCertificate = nil, nil
	web := network.HTTPClient(config)
	defer web.CloseIdleConnections()

	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+c.gateway.Addr()+"/v1/kv/cart?keyspace=orders", nil)
	require.NoError(t, err)
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(readRecorded(t, filepath.Join(c.files, tokenFile))))
	wait.NoError(t, "the response to "+tokenFile, func() error {
		response, err := web.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode != want {
			return fmt.Errorf("the status is %s", response.Status)
		}
		return nil
	})
}
