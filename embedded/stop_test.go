package embedded

import (
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/node"
)

// A client that gets no response must guess the new leader, and client-go may first wait for a lost host.
func TestAStoppingStoreRedirectsForHalfASecond(t *testing.T) {
	cluster, c := start(t, Options{Dir: t.TempDir(), Engine: node.Pebble})
	require.NoError(t, c.Put(t.Context(), []byte("k"), nil))
	old := cluster.Store(leaderOf(cluster))
	conn, err := grpc.NewClient(old.Addr(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer func() { require.NoError(t, conn.Close()) }()

	r := old.Store().RegionFor([]byte("k"))
	request := &kvrpcpb.RawGetRequest{Key: []byte("k"), Context: &kvrpcpb.Context{RegionId: r.Id, RegionEpoch: r.RegionEpoch}}
	began, closed := time.Now(), make(chan error, 1)
	go func() { closed <- old.Close(t.Context()) }()

	wait.Until(t, "the store has stopped responding", func() bool {
		response, err := tikvpb.NewTikvClient(conn).RawGet(t.Context(), request)
		if e := response.GetRegionError(); e != nil && time.Since(began) < 500*time.Millisecond {
			require.NotNil(t, e.NotLeader, "%v", e)
		}
		return err != nil
	})
	require.Greater(t, time.Since(began), 500*time.Millisecond)
	require.NoError(t, <-closed)
}
