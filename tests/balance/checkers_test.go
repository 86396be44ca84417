package balance_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestReplicasSpreadOverZones(t *testing.T) {
	c := start(t, "replication.location-labels=zone,host")
	zones := map[uint64]string{}
	add := func(zone string) {
		zones[c.addStores(1, fmt.Sprintf("server.labels=zone=%s,host=h%d", zone, len(zones)))[0]] = zone
	}
	spreadOver := func(want int) error {
		regions := c.regions()
		for _, r := range regions {
			used := map[string]bool{}
			for _, p := range r.Peers {
				used[zones[p.StoreID]] = true
			}
			if len(used) != want {
				return fmt.Errorf("region %d is on stores %v, whose zones are %v", r.ID, storesOf(r), zones)
			}
		}
		return c.settled(regions)
	}
	for _, zone := range []string{"a", "a", "b", "b"} {
		add(zone)
	}
	c.connect()
	const regions = 20
	c.split(regions, 1)
	d := c.newData()
	for i := range regions {
		require.NoError(t, d.fill(t.Context(), i, 64<<10))
	}
	c.await("every region is in both zones", func() error { return spreadOver(2) })

	m := c.watch()
	add("c")
	took := c.await("every region is in three zones", func() error { return spreadOver(3) })
	c.awaitStillness() // the only store of its zone has twice the bytes of the others, and keeps them
	t.Logf("three zones after %v: %v", took.Round(time.Second/10), m)
	require.NoError(t, spreadOver(3))
	require.Empty(t, m.replicasBack)
	c.verify(d)
}

func TestSmallNeighboursMerge(t *testing.T) {
	c := start(t, "schedule.max-merge-region-size=1")
	c.addStores(maxStores)
	c.connect()
	const regions = 30
	c.split(regions, 1)
	d := c.newData()
	for inRange, size := range map[int]int{3: 8 << 10, 10: 2 << 20, 20: 2 << 20, 25: 8 << 10} {
		require.NoError(t, d.fill(t.Context(), inRange, size))
	}
	c.await("the large regions are known to be large", func() error {
		if r := c.regions(); r[10].ApproximateSize < 2 || r[20].ApproximateSize < 2 {
			return errors.New("they have not reported")
		}
		return nil
	})
	m := c.watch()
	c.awaitStillness()
	require.Len(t, c.regions(), regions, "they have just been split")

	c.set("schedule.region-rest-time", "1s") // a merge may have to undo a move
	c.set("schedule.split-merge-interval", "1s")
	took := c.await("only the large regions are left", func() error {
		regions := c.regions()
		if len(regions) > 2 {
			return fmt.Errorf("there are %d regions", len(regions))
		}
		return c.settled(regions)
	})
	c.awaitStillness()
	t.Logf("merged after %v: %v", took.Round(time.Second/10), m)
	require.Len(t, c.regions(), 2)
	c.verify(d)
}
