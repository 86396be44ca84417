package gateway

import (
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// TestUsersShareAGateway has two users on one port and one keyspace. The first has two credentials.
func TestUsersShareAGateway(t *testing.T) {
	withEachCredential(t, func(t *testing.T, c *securedCluster) {
		c.addClient(t, "shop-2", "shop")
		t.Run("connections", c.shareConnections)
		t.Run("watches", c.shareWatches)
	})
}

func (c *securedCluster) shareConnections(t *testing.T) {
	addr := c.startGateway(t, "gateway", func(o *gateway.Options) { o.MaxConnections = 17 })
	connect := func(name string) error {
		u := c.user(t, addr, name, "orders")
		return errorOnly(u.kv.Scan(u.ctx, &gatewaypb.ScanRequest{Keyspace: u.keyspace}))
	}

	leaked := 0
	for connect("shop") == nil {
		leaked++
		require.Less(t, leaked, 17)
	}
	assert.GreaterOrEqual(t, leaked, 14)
	assert.Error(t, connect("shop-2"))

	for range 6 {
		require.NoError(t, connect("auditor"))
	}
}

func (c *securedCluster) shareWatches(t *testing.T) {
	watch := func(u *certifiedUser) (gatewaypb.KV_WatchClient, error) {
		stream, err := u.kv.Watch(u.ctx, &gatewaypb.WatchRequest{Keyspace: u.keyspace, Txn: true, Transactions: true, Contents: true})
		if err == nil {
			_, err = stream.Recv()
		}
		return stream, err
	}
	shop, auditor := c.user(t, c.gateway, "shop", "orders"), c.user(t, c.gateway, "auditor", "orders")

	oldest, err := watch(shop)
	require.NoError(t, err)
	for range 29 {
		require.NoError(t, errorOnly(watch(shop)))
	}
	expectStatus(t, errorOnly(watch(c.user(t, c.gateway, "shop-2", "orders"))), codes.Unavailable, "limit of 32 watches")

	for range 10 {
		require.NoError(t, errorOnly(watch(auditor)))
	}
	for err == nil {
		_, err = oldest.Recv()
	}
	expectStatus(t, err, codes.Unavailable, "its share")
}
