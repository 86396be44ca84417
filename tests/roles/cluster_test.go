package roles

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/security/authority"
	"github.com/flotillakv/flotilla/tests/rig"
)

const size = 3 // schedulers, and stores

// cluster has TLS, and admits only the certificates of the known roles.
type cluster struct {
	*rig.Cluster
	t *testing.T
}

func startCluster(t *testing.T) *cluster {
	var allowed []string
	for _, role := range authority.Roles {
		allowed = append(allowed, string(role))
	}

	return &cluster{t: t, Cluster: rig.Start(t, rig.Options{
		Schedulers: size, Stores: size, TLS: true,
		AdjustScheduler: func(o *server.Options) {
			o.Config.Security.AllowedCN = allowed
			o.Config.Console.BrowseKeys = true
		},
		AdjustStore: func(_ int, o *node.Options) { o.Config.Security.AllowedCN = allowed },
	})}
}

// holder returns the name of the certificate on a port.
func holder(port rig.Port, i int) string {
	if port == rig.StorePort || port == rig.StoreStatusPort {
		return rig.StoreName(i)
	}
	return rig.SchedulerName(i)
}

func (c *cluster) context() context.Context { return rig.Context(c.t) }

func (c *cluster) dial(ctx context.Context) (*client.Client, error) {
	files := c.Certs.Config("client")
	return client.Dial(ctx, c.Endpoints(), &files, client.Options{RawOnly: true})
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
