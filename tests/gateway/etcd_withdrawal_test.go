package gateway

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/flotillakv/flotilla/gateway"
	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/tests/process"
	"github.com/flotillakv/flotilla/tests/rig"
)

// spreading returns a client that spreads its calls over the endpoints.
func spreading(t *testing.T, endpoints ...*etcdUser) *clientv3.Client {
	config := clientv3.Config{DialOptions: []grpc.DialOption{grpc.WithNoProxy()}, Logger: zap.NewNop()}
	for _, u := range endpoints {
		config.Endpoints = append(config.Endpoints, u.url)
	}

	c, err := clientv3.New(config)
	require.NoError(t, err)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// putMany fails if the client sends calls to a gateway that cannot serve, because it uses each in turn.
func putMany(t *testing.T, c *clientv3.Client) error {
	for range 20 {
		if _, err := c.Put(rig.Context(t), "a", "1"); err != nil {
			return err
		}
	}
	return nil
}

func TestAGatewayThatCannotServeAttractsNoCalls(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	cluster := rig.Start(t, rig.Options{})
	scheduler := cluster.Endpoints()[0]
	createEtcdKeyspace(t, rig.Plaintext(t, scheduler), "k")
	good := startGateway(t, scheduler, withEtcd("k")).etcd("k")
	require.NoError(t, good.put("a", 1))

	t.Run("from-its-start", func(t *testing.T) {
		t.Parallel()
		unready := startGateway(t, silentScheduler(t), withEtcd("k")).etcd("k")
		require.NoError(t, putMany(t, spreading(t, good, unready)))

		unready.expectJSON("GET /livez", "", 200, "ok")
		unready.expectJSON("GET /readyz", "", 503, "has not reached a scheduler")
		unready.web = plainHTTP2(t)
		unready.expectJSON("GET /livez", "", 200, "ok")
		unready.expectJSON("POST /v3/kv/put", `{"key":"YQ=="}`, 503, "has not reached a scheduler")
	})

	t.Run("later", func(t *testing.T) {
		t.Parallel()
		link, err := process.NewLink(cluster.Addr(rig.StorePort, 0))
		require.NoError(t, err)
		t.Cleanup(link.Close)
		dial := func(ctx context.Context, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", link.Address())
		}
		cut := startGateway(t, scheduler, withEtcd("k"), func(o *gateway.Options) {
			o.Client.DialOptions = []grpc.DialOption{grpc.WithContextDialer(dial)}
		}).etcd("k")

		both := spreading(t, good, cut)
		wait.Passes(t, func(t *assert.CollectT) {
			list, err := both.MemberList(cut.ctx)
			require.NoError(t, err)
			require.Len(t, list.Members, 2)
		})
		cut.expectJSON("POST /v3/cluster/member/list", "{}", 200, good.url)
		watch := cut.watch("b")
		jsonWatch := cut.open("POST", "/v3/watch", strings.NewReader(`{"create_request":{"key":"Yg=="}}`))

		link.Break()
		expectStatus(t, errorOnly(watch.Recv()), codes.Unavailable, "")
		lines, err := io.ReadAll(jsonWatch.Body)
		require.NoError(t, err)
		assert.Contains(t, string(lines), "use another")

		// A put that is under way when its connection closes still fails.
		if putMany(t, both) != nil {
			require.NoError(t, putMany(t, both))
		}
		cut.expectJSON("GET /livez", "", 200, "ok")

		link.Heal()
		wait.NoError(t, "the gateway serves again", func() error { return cut.put("a", 1) })
	})
}
