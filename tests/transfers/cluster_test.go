package transfers_test

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/embedded"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/server"
	"github.com/flotillakv/flotilla/snap"
	"github.com/flotillakv/flotilla/tests/rig"
)

// cluster has three stores with all regions, and a spare one. It does not balance.
type cluster struct {
	*embedded.Cluster
	t       *testing.T
	dir     string
	api     *admin.Client
	regions []uint64 // in the order of their keys
	spare   uint64
	spareAt int // among the cluster's stores
}

// start returns a cluster with regions of the given size, whose values cannot be compressed.
func start(t *testing.T, regions, bytes int, adjust func(*node.Config)) *cluster {
	dir := t.TempDir()
	running := rig.StartEmbedded(t, embedded.Options{
		Dir: dir, Stores: 4, Engine: node.Pebble,
		AdjustScheduler: func(o *server.Options) { o.Config.Schedule.NoBalancing() },
		AdjustStore:     func(_ int, o *node.Options) { adjust(&o.Config) },
	})
	c := &cluster{Cluster: running, t: t, dir: dir, api: rig.Plaintext(t, running.Endpoint()).Admin()}
	db, err := client.Dial(t.Context(), running.Endpoints(), nil, client.Options{RawOnly: true})
	require.NoError(t, err)
	defer db.Close()
	var keys []string
	for r := range regions {
		for at := 0; at < bytes; at += 256 << 10 {
			require.NoError(t, db.Put(t.Context(), fmt.Appendf(nil, "r%04d/%d", r, at), noise(min(256<<10, bytes-at))))
		}
		keys = append(keys, hex.EncodeToString(fmt.Appendf(nil, "r%04d", r)))
	}
	if regions > 1 {
		_, err := c.api.Do(t.Context(), http.MethodPost, "/pd/api/v1/regions/split", map[string]any{"split_keys": keys[1:]}, nil)
		require.NoError(t, err)
	}
	wait.Passes(t, func(t *assert.CollectT) {
		list, _, err := c.api.Regions(c.t.Context(), nil, admin.MaxRegions)
		require.NoError(t, err)
		require.Len(t, list.Regions, regions)
		c.regions = nil
		for _, r := range list.Regions {
			require.NotNil(t, r.Leader)
			require.Empty(t, r.PendingPeers)
			c.regions = append(c.regions, r.ID)
		}
	})
	holders := c.storesOf(t, c.regions[0])
	c.spareAt = slices.IndexFunc(c.Stores(), func(n *node.Node) bool { return !slices.Contains(holders, n.StoreID()) })
	c.spare = c.Store(c.spareAt).StoreID()
	return c
}

func noise(bytes int) []byte {
	b := make([]byte, bytes)
	_, _ = rand.Read(b) // never fails
	return b
}

func (c *cluster) region(t require.TestingT, id uint64) (r admin.Region) {
	_, err := c.api.Do(c.t.Context(), http.MethodGet, fmt.Sprint("/pd/api/v1/region/id/", id), nil, &r)
	require.NoError(t, err)
	return r
}

func (c *cluster) storesOf(t require.TestingT, region uint64) (ids []uint64) {
	for _, p := range c.region(t, region).Peers {
		ids = append(ids, p.StoreID)
	}
	return ids
}

// move begins to move a follower to the spare store, and returns its store and the leader's.
func (c *cluster) move(region uint64) (from, leader uint64) {
	leader = c.region(c.t, region).Leader.StoreID
	from = slices.DeleteFunc(c.storesOf(c.t, region), func(id uint64) bool { return id == leader })[0]
	_, _, err := c.api.AddOperator(c.t.Context(), admin.OperatorRequest{Name: "transfer-peer", Region: region, FromStore: from, ToStore: c.spare})
	require.NoError(c.t, err)
	return from, leader
}

// limit changes limits, and waits until all stores have confirmed them.
func (c *cluster) limit(req admin.TransferLimitRequest) {
	c.t.Helper()
	_, _, err := c.api.LimitTransfers(c.t.Context(), req)
	require.NoError(c.t, err)
	wait.Passes(c.t, func(t *assert.CollectT) {
		list, _, err := c.api.TransferLimits(c.t.Context())
		require.NoError(t, err)
		for _, l := range list {
			require.Empty(t, l.Note)
		}
	})
}

func (c *cluster) list(t require.TestingT) *admin.Transfers {
	list, _, err := c.api.Transfers(c.t.Context(), 1000)
	require.NoError(t, err)
	return list
}

// awaitTransfer returns the only transfer once it meets a condition.
func (c *cluster) awaitTransfer(met func(admin.Transfer) bool) (x admin.Transfer) {
	c.t.Helper()
	wait.Passes(c.t, func(t *assert.CollectT) {
		list := c.list(t).Transfers
		require.Len(t, list, 1)
		x = list[0]
		require.True(t, met(x), "%+v", x)
	})
	return x
}

func (c *cluster) awaitNoTransfer() {
	c.t.Helper()
	wait.Passes(c.t, func(t *assert.CollectT) { require.Empty(t, c.list(t).Transfers) })
}

// snapshots returns what a store itself says about its snapshots.
func snapshots(n *node.Node) snap.Status { return n.Store().Status().Snapshots }
