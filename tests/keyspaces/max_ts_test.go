package keyspaces

import (
	"errors"
	"fmt"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

// The prewrite has no min_commit_ts, so only max_ts can raise its commit timestamp above the read.
// The store's own timestamps raise max_ts in all keyspaces now and then, so the test tries again.
func TestReadsRaiseNoCommitTimestampInAnotherKeyspace(t *testing.T) {
	c := startCatalogRig(t, 1, nil)
	reports := c.create(keyspaceadmin.CreateRequest{Name: "reports", Prefix: []byte("reports/")})
	c.create(keyspaceadmin.CreateRequest{Name: "shop", Prefix: []byte("shop/")})
	router := rig.Plaintext(t, c.endpoints...).Router()

	wait.NoError(t, "a commit stays below the read of another keyspace", func() error {
		start, err := reports.Now(t.Context())
		require.NoError(t, err)
		var read client.Timestamp
		require.NoError(t, reports.View(t.Context(), func(tx *client.Tx) error {
			read = tx.StartTS()
			_, _, err := tx.Get(t.Context(), []byte("k"))
			return err
		}))

		key := fmt.Append(nil, "shop/", uint64(start))
		store, to, err := router.Route(string(key))
		if err != nil {
			return err
		}
		response, err := store.KvPrewrite(t.Context(), &kvrpcpb.PrewriteRequest{
			Context: to, StartVersion: uint64(start), PrimaryLock: key, TryOnePc: true,
			Mutations: []*kvrpcpb.Mutation{{Key: key, Value: []byte("v")}},
		})
		switch commit := response.GetOnePcCommitTs(); {
		case commit == 0:
			return errors.Join(err, fmt.Errorf("the prewrite has not committed: %v", response))
		case commit > uint64(read):
			return fmt.Errorf("the commit at %d follows the read at %d", commit, uint64(read))
		}
		return nil
	})
}
