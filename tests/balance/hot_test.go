package balance_test

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

var hold = flag.Duration("hold", 20*time.Second, "how long after the first minute a hot range must stay spread, with no region moving back")

const (
	// hotStores divides hotRegions. Of seven stores, one would have to lead two hot regions, and
	// with its share of the others it would serve 1.32 times the mean.
	hotStores = 5

	hotRegions  = 10 // the first ones; they get four fifths of the requests
	allRegions  = hotStores * hotRegions
	hotGoal     = time.Minute
	hotLimit    = 1.3 // of the busiest store, to the mean
	measureEach = 5 * time.Second
)

// hotKey returns the key of the nth request.
func hotKey(n int) []byte {
	inRange := (n - n/5) % hotRegions
	if n%5 == 4 {
		inRange = hotRegions + n/5%(allRegions-hotRegions)
	}
	return key(inRange, fmt.Sprint("fill", n%7))
}

func TestAHotRangeOfReadsIsSpread(t *testing.T) {
	t.Parallel()
	c := startInGroups(t)
	c.requireSpread(map[string]meter{"reads": c.served("raw_get")}, c.startLoad(1000, func(ctx context.Context, n int) error {
		_, found, err := c.db.Get(ctx, hotKey(n))
		if err == nil && !found {
			err = fmt.Errorf("%s is lost", hotKey(n))
		}
		return err
	}))
}

func TestAHotRangeOfWritesIsSpread(t *testing.T) {
	t.Parallel()
	c := startInGroups(t)
	value := make([]byte, 100)
	c.requireSpread(map[string]meter{"writes served": c.served("raw_write"), "writes applied": c.applied}, c.startLoad(600, func(ctx context.Context, n int) error {
		return again(func() error { return c.db.Put(ctx, fmt.Append(hotKey(n), "w"), value) })
	}))
}

// startInGroups returns five stores with default settings that are balanced by leaders and bytes,
// so that only load can be a reason to move. The regions form five groups of neighbours, and each
// group has the same stores and the same leader.
func startInGroups(t *testing.T) *cluster {
	c := start(t, "schedule.leader-schedule-limit=0", "schedule.region-schedule-limit=0", "schedule.hot-region-schedule-limit=0")
	ids := c.addStores(hotStores)
	c.connect()
	c.split(allRegions, hotRegions)
	for i, r := range c.regions() {
		stores := slices.Concat(ids, ids)[i : i+3]
		c.operate(admin.OperatorRequest{Name: "transfer-region", Region: r.ID, ToStores: stores})
		c.operate(admin.OperatorRequest{Name: "transfer-leader", Region: r.ID, ToStore: stores[0]})
	}
	c.split(allRegions, 1)
	d := c.newData()
	for i := range allRegions {
		require.NoError(t, d.fill(t.Context(), i, 256<<10))
	}
	require.NoError(t, c.scheduler.Stop(*patience)) // the next one balances, and does not know that the test has placed regions
	c.startScheduler()
	c.await("the scheduler knows all sizes", func() error {
		list, _, err := c.api.Regions(t.Context(), nil, admin.MaxRegions)
		silent := func(r *admin.Region) bool { return r.Leader == nil || r.ApproximateKeys < 2 }
		if err == nil && (len(list.Regions) < allRegions || slices.ContainsFunc(list.Regions, silent)) {
			err = fmt.Errorf("not all %d regions have reported", allRegions)
		}
		return err
	})
	c.awaitBalance(d)
	return c
}

// meter returns a counter of a store.
type meter func(store uint64) int

// served counts the requests of one kind that a store has served from the client's stream.
func (c *cluster) served(kind string) meter {
	return func(store uint64) int {
		n, err := c.stores[store].Metric(c.t.Context(), fmt.Sprintf("flotilla_server_grouped_commands_total{type=%q}", kind))
		require.NoError(c.t, err)
		return int(n)
	}
}

// applied counts the keys that a store has written, as a leader or a follower.
func (c *cluster) applied(store uint64) int {
	status, err := c.stores[store].StoreStatus(c.t.Context())
	require.NoError(c.t, err)
	return int(status.Counters["ops"])
}

// requireSpread requires that a load which has just begun is uneven by every meter, even from hotGoal
// on, and that nothing moves back.
func (c *cluster) requireSpread(meters map[string]meter, l *load) {
	m, began, counts := c.watch(), time.Now(), map[string]map[uint64]int{}
	since := func(name string) map[uint64]int {
		before, now, grown := counts[name], map[uint64]int{}, map[uint64]int{}
		for id := range c.stores {
			now[id] = meters[name](id)
			grown[id] = now[id] - before[id]
		}
		counts[name] = now
		return grown
	}
	for name := range meters {
		since(name)
	}
	var end, uneven time.Duration // of the last window, and of the last one over the limit
	for window := 1; end < hotGoal+*hold; window++ {
		for ; time.Since(began) < end+measureEach; time.Sleep(lookEvery) { //sleep: the load is measured over a time
			c.regions()
		}
		end = time.Since(began).Truncate(time.Second) // later than planned after a pause of the machine
		for _, name := range slices.Sorted(maps.Keys(meters)) {
			shares := since(name)
			ratio := float64(slices.Max(slices.Collect(maps.Values(shares)))) / meanOf(shares)
			if window == 1 {
				require.Greater(c.t, ratio, hotLimit, "%s were never uneven: %v", name, shares)
			}
			if !(ratio <= hotLimit) { // also without any load
				uneven = end
			}
			if end <= hotGoal || uneven == end || end%time.Minute < measureEach {
				c.t.Logf("%v: the busiest store has %.2f times the mean of %s: %v", end, ratio, name, shares)
			}
		}
	}
	requests, err := l.stop()
	c.t.Logf("even from %v on, for %v and %d requests; %v", uneven, end-uneven, requests, m)
	assert.NoError(c.t, err)
	assert.Less(c.t, uneven, hotGoal, "the end of the last uneven window")
	assert.Empty(c.t, m.replicasBack, "regions that moved back")
	assert.Empty(c.t, m.leadersBack, "leaders that moved back")
}
