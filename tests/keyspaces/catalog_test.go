package keyspaces

import (
	"encoding/hex"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/node"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

var (
	manyKeyspaces = flag.Int("keyspaces", 3, "the number of keyspaces of TestManyKeyspaces")
	droppedMiB    = flag.Int("dropped-mib", 0, "the size of the keyspace of TestCatalogDropFreesTheDisk; 0 skips it")
)

func TestManyKeyspacesSurviveTheLossOfTheScheduler(t *testing.T) {
	c, began := startCatalogRig(t, 3, nil), time.Now()
	each := func(what string, do func(name string)) {
		wait.Until(t, "all regions hibernate", func() bool {
			awake := func(r raftstore.RegionStatus) bool { return !r.Asleep }
			return *manyKeyspaces > 10 || !slices.ContainsFunc(c.Stores[0].Store().Status().Regions, awake) // balancing many takes long
		})
		for i := range *manyKeyspaces {
			do(fmt.Sprint("app", i))
		}
		t.Logf("%d keyspaces are %s after %v", *manyKeyspaces, what, time.Since(began).Round(time.Millisecond))
	}
	each("created", func(name string) {
		kv := c.create(keyspaceadmin.CreateRequest{Name: name, Kind: "both"})
		defer kv.Close()
		c.commit(kv, name)
		require.NoError(t, kv.Put(t.Context(), []byte("raw"), []byte(name)))
	})
	require.Len(t, c.replaceScheduler().Keyspaces, *manyKeyspaces+1)
	each("read", func(name string) {
		kv := c.dial(name)
		defer kv.Close()
		require.Equal(t, []string{name}, c.committed(kv))
		pairs, err := kv.Scan(t.Context(), client.Scan{})
		require.NoError(t, err)
		require.Equal(t, []client.Pair{{Key: []byte("raw"), Value: []byte(name)}}, pairs)
	})
	each("dropped", c.drop)
	again, _, err := c.spaces.Create(t.Context(), keyspaceadmin.CreateRequest{Name: "app0", Kind: "both"})
	require.NoError(t, err)
	require.EqualValues(t, *manyKeyspaces+1, again.ID)
}

func TestCatalogReservationMeetsKeys(t *testing.T) {
	c, key := startCatalogRig(t, 1, nil), "x\x00hashed"
	v1, shop := c.dial(""), keyspaceadmin.CreateRequest{Name: "shop", Kind: "both"}
	refused := func(why string) {
		t.Helper()
		_, _, err := c.spaces.Create(t.Context(), shop)
		require.ErrorContains(t, err, why)
	}
	c.prewrite(v1, key)
	refused(`"x\x00hashed" is in use`)
	c.commitPrimary(v1, key)
	refused(`"x\x00hashed" is in use`)

	_, _, err := c.api.Hold(t.Context(), admin.HoldRequest{Name: "backup", TTL: "1h"})
	require.NoError(t, err)
	require.NoError(t, v1.Update(t.Context(), func(tx *client.Tx) error { return tx.Delete([]byte(key)) }))
	refused("a snapshot can still read")
	_, _, err = c.api.Release(t.Context(), "backup")
	require.NoError(t, err)
	require.Empty(t, c.committed(c.create(shop)))
}

func TestCatalogFullKeyspaceRecoversAfterFewDeletes(t *testing.T) {
	c, value := startCatalogRig(t, 1, nil), make([]byte, 100)
	kv := c.create(keyspaceadmin.CreateRequest{Name: "shop", Kind: "both", Quota: keyspaceadmin.Quota{Bytes: 11_000}})
	var pairs []client.Pair
	for i := range 100 {
		pairs = append(pairs, client.Pair{Key: fmt.Append(nil, i), Value: value})
	}
	require.NoError(t, kv.BatchPut(t.Context(), pairs, 0))
	wait.Until(t, "it is full", func() bool { return errors.Is(kv.Put(t.Context(), []byte("k"), []byte("v")), client.ErrKeyspaceFull) })
	for _, p := range pairs[:25] {
		require.NoError(t, kv.Delete(t.Context(), p.Key))
	}
	wait.Until(t, "it has room", func() bool { return kv.Put(t.Context(), []byte("k"), []byte("v")) == nil })
}

func TestCatalogDropDeletesRowsAndLetsRegionsMerge(t *testing.T) {
	c := startCatalogRig(t, 1, nil)
	shop := c.create(keyspaceadmin.CreateRequest{Name: "shop", Kind: "both"})
	c.commit(shop, "k")
	require.NoError(t, shop.Put(t.Context(), []byte("k"), []byte("v")))
	c.commit(c.dial("DEFAULT"), "stays")

	inside := append(keyspace.Raw.Prefix(1), 'k')
	_, _, err := c.api.SplitRegions(t.Context(), []string{hex.EncodeToString(append(keyspace.Raw.Prefix(0), 'k'))})
	require.NoError(t, err)
	for _, r := range c.Stores[0].Store().Regions() {
		_, decodes := mvcc.DecodeKey(r.StartKey)
		require.True(t, decodes || len(r.StartKey) == 0, "%q", r.StartKey)
	}
	_, _, err = c.api.AddOperator(t.Context(), admin.OperatorRequest{Name: "merge-region", Source: c.regionAt(inside).Id, Target: c.regionAt(keyspace.Raw.Prefix(0)).Id})
	require.ErrorContains(t, err, "a keyspace begins or ends between them")

	c.drop("shop")
	view := c.Stores[0].Engine().Snapshot()
	defer view.Close()
	_, found, err := view.Get(engine.Raw, mvcc.EncodeKey(inside))
	require.NoError(t, err)
	require.False(t, found)
	all, err := client.Dial(t.Context(), c.Endpoints(), nil, client.Options{AllKeyspaces: true})
	require.NoError(t, err)
	defer all.Close()
	require.Equal(t, []string{"x\x00\x00\x00stays"}, c.committed(all))

	_, err = c.api.ChangeSettings(t.Context(), map[string]any{"schedule.split-merge-interval": "1s"})
	require.NoError(t, err)
	wait.Until(t, "only the bounds of the reservation and of DEFAULT remain", func() bool { return len(c.Stores[0].Store().Regions()) == 7 })
}

// A client dies after it has committed a primary key in the keyspace.
func TestCatalogDropCommitsSecondariesElsewhere(t *testing.T) {
	c := startCatalogRig(t, 1, nil)
	v1, vol := c.dial(""), keyspaceadmin.CreateRequest{Name: "vol", Prefix: []byte("v")}
	c.create(vol)
	c.prewrite(v1, "v1", "w")
	c.commitPrimary(v1, "v1")
	c.drop("vol")
	require.Equal(t, []string{"w"}, c.committed(v1))
	c.commit(c.create(vol), "2")
	require.Equal(t, []string{"v2", "w"}, c.committed(v1))
}

func TestCatalogDropsARawPrefix(t *testing.T) {
	c := startCatalogRig(t, 1, nil)
	c.create(keyspaceadmin.CreateRequest{Name: "vol", Prefix: []byte("v"), Raw: true})
	v1 := c.dial("")
	for _, key := range []string{"u", "v", "v\xff", "w"} {
		require.NoError(t, v1.Put(t.Context(), []byte(key), []byte("v")))
	}
	c.drop("vol")
	pairs, err := v1.Scan(t.Context(), client.Scan{})
	require.NoError(t, err)
	require.Equal(t, []client.Pair{{Key: []byte("u"), Value: []byte("v")}, {Key: []byte("w"), Value: []byte("v")}}, pairs)
}

func TestCatalogDropFreesTheDisk(t *testing.T) {
	if *droppedMiB == 0 {
		t.Skip("run make campaign NAME=many-keyspaces")
	}
	for _, name := range []string{node.Badger, node.Pebble} {
		t.Run(name, func(t *testing.T) {
			c := startCatalogRig(t, 1, func(config *node.Config) { config.Storage.Engine = name })
			kv, random := c.create(keyspaceadmin.CreateRequest{Name: "shop", Kind: "both"}), rand.NewChaCha8([32]byte{})
			for i := range *droppedMiB {
				pairs := make([]client.Pair, 256)
				for j := range pairs {
					pairs[j] = client.Pair{Key: fmt.Appendf(nil, "%05d/%03d", i, j), Value: make([]byte, 4<<10)}
					_, _ = random.Read(pairs[j].Value) // never fails
				}
				require.NoError(t, kv.BatchPut(t.Context(), pairs, 0))
			}
			used := func() int { return int(c.Stores[0].Engine().Stats().DiskBytes >> 20) }
			before, began := used(), time.Now()
			defer func() { t.Logf("%d MiB before the drop, and %d MiB after %v", before, used(), time.Since(began)) }()
			c.drop("shop")
			wait.Until(t, "half of the space is free", func() bool { return used() < before/2 })
		})
	}
}
