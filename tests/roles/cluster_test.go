package roles

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/process"
)

const (
	size     = 3 // members, and stores
	patience = 2 * time.Minute
	life     = 24 * time.Hour
)

// cluster runs in this process. Each member and store has a certificate of its own.
type cluster struct {
	t       *testing.T
	dir     string
	certs   authority.Dir
	offset  int
	members [size]*server.Server
	stores  [size]*node.Node
}

// The kinds of ports.
const (
	storePort = iota
	storeStatus
	memberPort
	memberStatus
	peerPort
)

func (c *cluster) addr(kind, i int) string {
	return process.Loopback(process.StorePort + c.offset + kind*size + i)
}

func memberName(i int) string { return fmt.Sprint("scheduler-", i) }
func storeName(i int) string  { return fmt.Sprint("store-", i) }

// holder returns the name of the certificate on a port.
func holder(kind, i int) string {
	if kind <= storeStatus {
		return storeName(i)
	}
	return memberName(i)
}

func startCluster(t *testing.T) *cluster {
	offset, err := process.FreeOffset((peerPort + 1) * size)
	require.NoError(t, err)
	c := &cluster{t: t, dir: t.TempDir(), certs: authority.Dir(t.TempDir()), offset: offset}
	require.NoError(t, c.certs.Init(nil, life))
	t.Cleanup(func() {
		for _, s := range c.stores {
			if s != nil {
				require.NoError(t, s.Kill(c.context()))
			}
		}
		for _, m := range c.members {
			if m != nil {
				require.NoError(t, m.Close(c.context()))
			}
		}
	})
	for i := range size {
		require.NoError(t, c.certs.Add(memberName(i), authority.Scheduler, nil, life))
		c.startMember(i)
	}
	for i := range size {
		require.NoError(t, c.certs.Add(storeName(i), authority.Store, nil, life))
		c.startStore(i)
	}
	c.awaitReady()
	return c
}

func (c *cluster) context() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	c.t.Cleanup(cancel)
	return ctx
}

// config is what `flotilla cert` prints, and a list of the names that may connect.
func (c *cluster) config(name string) security.TLS {
	config := c.certs.Config(name)
	for _, role := range authority.Roles {
		config.AllowedCN = append(config.AllowedCN, string(role))
	}
	return config
}

func (c *cluster) startMember(i int, changes ...func(*security.TLS)) {
	cfg := server.DefaultConfig()
	cfg.Name, cfg.DataDir, cfg.Security = memberName(i), filepath.Join(c.dir, memberName(i)), c.config(memberName(i))
	cfg.ClientURLs, cfg.PeerURLs, cfg.StatusAddr = "https://"+c.addr(memberPort, i), "https://"+c.addr(peerPort, i), c.addr(memberStatus, i)
	cfg.Console.BrowseKeys = true
	for _, change := range changes {
		change(&cfg.Security)
	}
	var all []string
	for i := range size {
		all = append(all, memberName(i)+"=https://"+c.addr(peerPort, i))
	}
	cfg.InitialCluster = strings.Join(all, ",")
	var err error
	c.members[i], err = server.Start(c.context(), server.Options{Config: cfg, Host: server.Host{NoSync: true}})
	require.NoError(c.t, err)
}

func (c *cluster) startStore(i int) {
	cfg := node.DefaultConfig()
	cfg.Storage.DataDir, cfg.Storage.ReserveSpace, cfg.Security = filepath.Join(c.dir, storeName(i)), 0, c.config(storeName(i))
	cfg.Storage.MemoryLimit = node.DefaultMemoryLimit(&cfg, size)
	cfg.Server.Addr, cfg.Server.StatusAddr, cfg.PD.Endpoints = c.addr(storePort, i), c.addr(storeStatus, i), c.endpoints()
	var err error
	c.stores[i], err = node.Start(c.context(), node.Options{Config: cfg})
	require.NoError(c.t, err)
}

func (c *cluster) endpoints() (all []string) {
	for i := range size {
		all = append(all, c.addr(memberPort, i))
	}
	return all
}

func (c *cluster) awaitReady() {
	for i := range size {
		require.Eventually(c.t, func() bool { return c.members[i].ClusterID() != 0 && c.stores[i].Ready() }, patience, 10*time.Millisecond)
	}
}

func (c *cluster) dial(ctx context.Context) (*client.Client, error) {
	files := c.certs.Config("client")
	return client.Dial(ctx, c.endpoints(), &files, client.Options{})
}

func put(ctx context.Context, kv *client.Client, key string) error {
	return kv.Update(ctx, func(tx *client.Tx) error { return tx.Put([]byte(key), []byte("value")) })
}

// keys counts the keys from one to another.
func keys(t *testing.T, kv *client.Client, from, to string) (n int) {
	require.NoError(t, kv.View(t.Context(), func(tx *client.Tx) error {
		n = 0
		for _, err := range tx.Range(t.Context(), client.Scan{From: []byte(from), To: []byte(to)}) {
			if err != nil {
				return err
			}
			n++
		}
		return nil
	}))
	return n
}
