package balance_test

import (
	"context"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

func TestLeadersFollowTheirZones(t *testing.T) {
	c := startMembers(t)
	zones := []string{"a", "b", "c"}
	for i, m := range c.members {
		require.NoError(t, m.Kill())
		require.NoError(t, m.Restart("--set", "zone="+zones[i]))
	}

	var stores []uint64
	for _, zone := range zones {
		stores = append(stores, c.addStores(1, "server.labels=zone="+zone)...)
	}
	c.ask(c.members[1].Role) // its zone stays up
	c.connect()
	c.set("location-labels", "zone")
	c.set("isolation-level", "zone")

	// Only half of the regions get requests, so that the others hibernate.
	const regions = 20
	c.split(regions, 1)
	d := c.newData()
	writes := c.startLoad(50, func(ctx context.Context, n int) error {
		inRange := n % (regions / 2)
		return d.write(ctx, inRange, client.Pair{Key: key(inRange, fmt.Sprint(n)), Value: []byte("v")})
	})

	awaitZone := func(i int) {
		took := c.await("zone "+zones[i]+" leads", func() error { return c.ledBy(c.members[i].Name, stores[i]) })
		t.Logf("zone %s leads after %v", zones[i], took)
	}
	c.set("leader-zones", "c,a")
	awaitZone(2)

	require.NoError(t, c.members[2].Kill())
	require.NoError(t, c.stores[stores[2]].Kill())
	awaitZone(0)

	require.NoError(t, c.members[2].Restart())
	require.NoError(t, c.stores[stores[2]].Restart())
	awaitZone(2)

	_, err := writes.stop()
	require.NoError(t, err)
	c.verify(d)
}

// ledBy returns an error unless one member leads the schedulers, and one store leads all regions.
func (c *cluster) ledBy(member string, store uint64) error {
	members, _, err := c.api.Members(c.t.Context())
	if err != nil {
		return err
	}
	if members.Leader.Name != member {
		return fmt.Errorf("scheduler %s leads", members.Leader.Name)
	}

	list, _, err := c.api.Regions(c.t.Context(), nil, admin.MaxRegions)
	if err != nil {
		return err
	}
	require.NotEmpty(c.t, list.Regions)
	for _, r := range list.Regions {
		if r.Leader == nil || r.Leader.StoreID != store {
			return fmt.Errorf("region %d has the leader %v", r.ID, r.Leader)
		}
	}
	return nil
}
