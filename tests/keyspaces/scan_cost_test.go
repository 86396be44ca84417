package keyspaces

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/scanopts"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
	"github.com/flotillakv/flotilla/tests/rig"
)

// scanCost returns the keys of a keyspace, and the bytes that the stores have read meanwhile.
func (c *catalogRig) scanCost(kv *client.Client, s client.Scan) (keys []string, bytes uint64) {
	ctx := c.t.Context()
	readSoFar := func() (sum uint64) {
		for _, s := range c.Stores {
			read, _ := s.Store().TrafficBytes()
			sum += read
		}
		return sum
	}

	before := readSoFar()
	require.NoError(c.t, kv.View(ctx, func(tx *client.Tx) error {
		for p, err := range tx.Range(ctx, s) {
			if err != nil {
				return err
			}
			keys = append(keys, string(p.Key))
		}
		return nil
	}))
	return keys, readSoFar() - before
}

func TestScansSkipDeletedKeysWhileRegionsChange(t *testing.T) {
	const deleted = 1000
	c := startCatalogRig(t, 3, nil)
	kv := c.create(keyspaceadmin.CreateRequest{Name: "queue", Prefix: []byte("q/")})
	require.NoError(t, kv.Update(t.Context(), func(tx *client.Tx) (err error) {
		for i := 0; i < deleted && err == nil; i++ {
			err = tx.Delete(fmt.Appendf(nil, "%03d", i))
		}
		return err
	}))

	router := rig.Plaintext(t, c.endpoints...).Router()
	lead := func(store int) func() {
		return func() { router.TransferLeader("q/0", c.Stores[store].StoreID()) }
	}

	// A store that leads again has applied the puts of the others as a follower.
	var live []string
	for i, change := range []func(){
		lead(0), lead(1), lead(0), func() { router.Split("q/450") }, lead(1), func() { router.Merge("q/9", "q/0") }, lead(0),
	} {
		change()
		live = append(live, fmt.Sprint(i+1, "00"))
		c.commit(kv, live[i])

		wait.Until(t, "a scan does not read the deleted keys", func() bool {
			keys, bytes := c.scanCost(kv, client.Scan{})
			require.Equal(t, live, keys)
			return bytes < deleted
		})
	}
}

func TestOnlyKeyspacesOfEtcdKeepTheHeadsOfValues(t *testing.T) {
	const size = 100_000
	c := startCatalogRig(t, 1, nil)
	for name, config := range map[string]map[string]string{"plain": nil, "etcd": {keyspace.ConfigAPI: keyspace.APIEtcd}} {
		kv := c.create(keyspaceadmin.CreateRequest{Name: name, Kind: "transactional", Config: config})
		require.NoError(t, kv.Update(t.Context(), func(tx *client.Tx) error { return tx.Put([]byte("k"), make([]byte, size)) }))

		_, bytes := c.scanCost(kv, client.Scan{Internal: &scanopts.Options{Heads: true}})
		require.Equal(t, config != nil, bytes < size, name)
	}
}
