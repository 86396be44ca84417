package pdsuite

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	pd "github.com/tikv/pd/client"
	"github.com/tikv/pd/client/clients/router"
	pdhttp "github.com/tikv/pd/client/http"
	"github.com/tikv/pd/client/opt"
)

// Cluster holds both clients of a cluster with three members, four stores and three replicas.
type Cluster struct {
	RPC  pd.Client
	HTTP pdhttp.Client

	stores []string // addresses
	keys   int      // how many were used

	shared map[string][]*router.Region // by purpose, in this round
}

// RunSurface calls every method of the gRPC client and of the HTTP client. The check of
// TransferLeader changes the scheduler's leader, and then the same clients call all methods again.
// own returns the checks of the methods that differ between the releases.
func RunSurface(t *testing.T, r Release, own func(*Cluster) (rpc, web Checks)) {
	members := strings.Split(os.Getenv("FLOTILLA_SCHEDULER"), ",")
	if len(members) != 3 {
		t.Fatal("FLOTILLA_SCHEDULER does not name three members; `make compat` starts a cluster and sets it")
	}
	c := &Cluster{stores: strings.Split(os.Getenv("FLOTILLA_STORES"), ",")}
	c.RPC = must(r.Open(t.Context(), members, opt.WithForwardingOption(true))).of(t)
	t.Cleanup(c.RPC.Close)
	c.HTTP = pdhttp.NewClientWithServiceDiscovery("pdsuite", c.RPC.GetServiceDiscovery())
	t.Cleanup(c.HTTP.Close)

	// Only the checks move regions.
	check(t, c.HTTP.SetScheduleConfig(within(t, patience), map[string]any{"enable-replica-checker": "false", "leader-schedule-limit": 0}))
	c.awaitReports(t)
	first := must(c.RPC.GetAllStores(Context(t))).of(t)[0].Id
	check(t, c.HTTP.SetStoreLabels(Context(t), int64(first), map[string]string{"disk": "ssd"}))
	rpc, web := c.rpcChecks(r, members), c.httpChecks(members)
	ownRPC, ownWeb := own(c)
	maps.Copy(rpc, ownRPC)
	maps.Copy(web, ownWeb)
	for _, round := range []string{"FirstLeader", "NextLeader"} {
		c.shared = map[string][]*router.Region{}
		t.Run(round, func(t *testing.T) {
			t.Run("gRPC", func(t *testing.T) { walk(t, c.RPC, rpc, absentCalls) })
			t.Run("HTTP", func(t *testing.T) { walk(t, c.HTTP, web, absentRoutes) })
		})
	}
}

// Context returns the context for the calls of one check.
func Context(t *testing.T) context.Context { return within(t, 3*patience) }

// newKeys returns ascending keys that no check has used. They need escaping in a URL.
func (c *Cluster) newKeys(n int) (keys [][]byte) {
	for range n {
		c.keys++
		keys = append(keys, fmt.Appendf(nil, "k/%04d +&\xff", c.keys))
	}
	return keys
}

// NewRegions returns adjacent new regions, once their leaders have reported them.
func (c *Cluster) NewRegions(t *testing.T, n int) (regions []*router.Region) {
	t.Helper()
	ctx, keys := Context(t), c.newKeys(n+1)
	eventually(t, "a split", func() bool { return must(c.RPC.SplitRegions(ctx, keys)).of(t).FinishedPercentage == 100 })
	for _, key := range keys[:n] {
		regions = append(regions, c.settled(t, key))
	}
	return regions
}

// sharedRegions returns three adjacent regions that were split under this leader of the scheduler.
// The checks with one purpose share them, and must not change their replicas.
func (c *Cluster) sharedRegions(t *testing.T, purpose string) (regions []*router.Region) {
	t.Helper()
	if c.shared[purpose] == nil {
		c.shared[purpose] = c.NewRegions(t, 3)
	}
	for _, r := range c.shared[purpose] {
		regions = append(regions, c.settled(t, r.Meta.StartKey)) // its leader may have changed
	}
	return regions
}

// EmptyRegions returns three adjacent regions for a check that only looks at them.
func (c *Cluster) EmptyRegions(t *testing.T) []*router.Region { return c.sharedRegions(t, "empty") }

// settled returns the region of a key, once it has a leader and three replicas that are up to date.
func (c *Cluster) settled(t *testing.T, key []byte) (r *router.Region) {
	t.Helper()
	ctx := Context(t)
	eventually(t, "a region to settle", func() bool {
		r = must(c.RPC.GetRegion(ctx, key)).of(t)
		return r != nil && r.Leader.GetId() != 0 && len(r.Meta.Peers) == 3 && len(r.PendingPeers) == 0
	})
	return r
}

// Follower returns a store with a replica of the region that does not lead.
func Follower(r *router.Region) uint64 {
	if p := r.Meta.Peers[0]; p.Id != r.Leader.Id {
		return p.StoreId
	}
	return r.Meta.Peers[1].StoreId
}

// AwaitLeader waits until a store leads the region.
func (c *Cluster) AwaitLeader(t *testing.T, region, store uint64) {
	t.Helper()
	ctx := Context(t)
	eventually(t, "the region's new leader", func() bool { return must(c.RPC.GetRegionByID(ctx, region)).of(t).Leader.GetStoreId() == store })
}

// Now returns a timestamp.
func (c *Cluster) Now(t *testing.T) uint64 {
	t.Helper()

	// After UpdateOption, the client replaces its streams in the background, and cancels their calls.
	var physical, logical int64
	var err error
	eventually(t, "a call that the client does not cancel", func() bool {
		physical, logical, err = c.RPC.GetTS(Context(t))
		return err == nil || !strings.Contains(err.Error(), context.Canceled.Error())
	})
	check(t, err)
	return uint64(physical<<18 + logical)
}

// hold sets a service safe point at the present until the end of the test, and returns its time.
func (c *Cluster) hold(t *testing.T, name string) uint64 {
	t.Helper()
	ctx, at := Context(t), c.Now(t)
	must(c.RPC.UpdateServiceGCSafePoint(ctx, name, math.MaxInt64, at)).of(t)
	t.Cleanup(func() { must(c.RPC.UpdateServiceGCSafePoint(ctx, name, 0, 0)).of(t) })
	return at
}

// get and post call routes for which the HTTP client has no method.
func (c *Cluster) get(t *testing.T, route string, into any) {
	t.Helper()
	check(t, json.Unmarshal(body(t, must(http.Get(c.RPC.GetLeaderURL()+"/pd/api/v1/"+route)).of(t)), into))
}

func (c *Cluster) post(t *testing.T, route, text string) {
	t.Helper()
	body(t, must(http.Post(c.RPC.GetLeaderURL()+"/pd/api/v1/"+route, "application/json", strings.NewReader(text))).of(t))
}

func body(t *testing.T, resp *http.Response) []byte {
	t.Helper()
	defer func() { _ = resp.Body.Close() }()
	text := must(io.ReadAll(resp.Body)).of(t)
	want(t, resp.StatusCode == http.StatusOK, string(text))
	return text
}

func (c *Cluster) transfer(t *testing.T, r *router.Region, store uint64) {
	t.Helper()
	c.awaitOperators(t, r.Meta.Id)
	c.post(t, "operators", fmt.Sprintf(`{"name": "transfer-leader", "region_id": %d, "to_store_id": %d}`, r.Meta.Id, store))
}

// awaitReports waits until all stores and regions have reported to the scheduler's leader.
func (c *Cluster) awaitReports(t *testing.T) {
	ctx := Context(t)
	eventually(t, "all stores and regions to report", func() bool {
		return !slices.ContainsFunc(must(c.HTTP.GetStores(ctx)).of(t).Stores, func(s pdhttp.StoreInfo) bool { return s.Status.Capacity == "0B" }) &&
			!slices.ContainsFunc(must(c.HTTP.GetRegions(ctx)).of(t).Regions, func(r pdhttp.RegionInfo) bool { return r.Leader.ID == 0 })
	})
}
