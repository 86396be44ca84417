package gateway

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/testcluster"
)

// warning returns the warning in the response to a GET.
func (g *testGateway) warning(path string) string {
	response, err := g.web.Get(g.url + path)
	require.NoError(g.t, err)
	defer response.Body.Close()
	return response.Header.Get("Flotilla-Warning")
}

func TestKindsOfKeyspaces(t *testing.T) {
	cluster := testcluster.Start(t, testcluster.Stores(1))
	g := startGateway(t, cluster.Endpoint())
	both := cluster.KeyspaceOfKind("both", "both")
	api := keyspaceadmin.New(admin.NewClient("http://"+cluster.Endpoint(), g.web.Do))

	t.Run("requests follow the kind", func(t *testing.T) {
		for is, want := range map[string]int{"transactional": http.StatusOK, "raw": http.StatusConflict} {
			_, _, err := api.Create(t.Context(), keyspaceadmin.CreateRequest{Name: is, Kind: is})
			require.NoError(t, err)
			status, body := g.do(http.MethodPut, "/v1/kv/a?keyspace="+is, "1")
			require.Equal(t, http.StatusNoContent, status, body)

			status, body = g.do(http.MethodGet, "/v1/kv/a?txn=true&keyspace="+is, "")
			require.Equal(t, want, status, body)
			status, body = g.do(http.MethodPost, "/v1/txn?keyspace="+is, "{}")
			require.Equal(t, want, status, body)
			require.NotContains(t, body, "set txn")
		}
	})

	t.Run("the empty half has a warning", func(t *testing.T) {
		ctx, key := t.Context(), []byte("a")
		await := func(path string, warned bool) {
			wait.Until(t, "the warning is as expected", func() bool { return (g.warning(path) != "") == warned })
		}
		_, err := both.Txn().Put(ctx, key, key)
		require.NoError(t, err)
		await("/v1/kv/a?keyspace=both", true)
		require.Contains(t, g.warning("/v1/watch?keyspace=both"), "set txn to true")
		require.Empty(t, g.warning("/v1/kv/a?keyspace=both&txn=true"))

		var header metadata.MD
		_, err = g.kv.Delete(ctx, &gatewaypb.DeleteRequest{Keyspace: "both", Key: key}, grpc.Header(&header))
		require.NoError(t, err)
		require.Len(t, header.Get("flotilla-warning"), 1)

		watch, err := g.kv.Watch(ctx, &gatewaypb.WatchRequest{Keyspace: "both"})
		require.NoError(t, err)
		header, err = watch.Header()
		require.NoError(t, err)
		require.Len(t, header.Get("flotilla-warning"), 1)

		require.NoError(t, both.Put(ctx, key, key))
		_, err = both.Txn().Delete(ctx, key)
		require.NoError(t, err)
		await("/v1/kv/a?keyspace=both", false)
		await("/v1/kv/a?keyspace=both&txn=true", true)
	})
}
