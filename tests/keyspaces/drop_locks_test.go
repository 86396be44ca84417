package keyspaces

import (
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// A job for all keyspaces dies after it has committed a primary key in a keyspace of API V2.
func TestCatalogDropOfV2CommitsSecondariesElsewhere(t *testing.T) {
	c := startCatalogRig(t, 1, nil)
	now, err := c.create(keyspaceadmin.CreateRequest{Name: "orders"}).Now(t.Context())
	require.NoError(t, err)

	start, primary := uint64(now), inOrders+"k"
	for _, key := range []string{primary, "w"} {
		c.atStore(key, func(store tikvpb.TikvClient, header *kvrpcpb.Context) bool {
			extpb.Context(header).AddAllKeyspaces(true)
			request := prewriteOf(start, 0, primary, key)
			request.Context = header
			response, err := store.KvPrewrite(t.Context(), request)
			return err == nil && response.String() == ""
		})
	}
	c.atStore(primary, func(store tikvpb.TikvClient, header *kvrpcpb.Context) bool {
		extpb.Context(header).AddAllKeyspaces(true)
		response, err := store.KvCommit(t.Context(), &kvrpcpb.CommitRequest{
			Context: header, Keys: [][]byte{[]byte(primary)}, StartVersion: start, CommitVersion: start + 1,
		})
		return err == nil && response.CommitVersion != 0
	})

	c.drop("orders")
	require.Equal(t, []string{"w"}, c.committed(c.dial("")))
}
