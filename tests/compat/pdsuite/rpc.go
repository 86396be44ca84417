//lint:file-ignore SA1019 the deprecated methods are part of the surface

package pdsuite

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/tikv/pd/client/clients/router"
	"github.com/tikv/pd/client/opt"
)

var absentCalls = []absent{
	{"^Watch(Keyspaces|GCSafePointV2)$", "keyspaces cannot be watched"},
	{"Keyspace", "a raw cluster has no keyspaces of API V2"},
	{"ResourceGroup|TokenBuckets", "there are no resource groups"},
	{"GlobalConfig$|^Put$|^Watch$", "the scheduler stores no data of other programs"},
	{"ExternalTimestamp$", "there is no external source of timestamps"},
}

func (c *Cluster) rpcChecks(r Release, members []string) Checks {
	checks := Checks{
		"GetClusterID": func(t *testing.T) {
			equal(t, "the id", c.RPC.GetClusterID(Context(t)), must(c.HTTP.GetCluster(Context(t))).of(t).Id)
		},
		"GetLeaderURL": func(t *testing.T) {
			equal(t, "the URL", c.RPC.GetLeaderURL(), must(c.HTTP.GetLeader(Context(t))).of(t).ClientUrls[0])
		},
		"GetServiceDiscovery": func(t *testing.T) {
			urls := c.RPC.GetServiceDiscovery().GetServiceURLs()
			want(t, len(urls) == 3 && slices.Contains(urls, "http://"+members[2]), urls)
		},
		"UpdateOption": c.options,
		"Close": func(t *testing.T) {
			other := must(r.Open(t.Context(), members[1:2])).of(t)
			_, _, err := other.GetTS(Context(t))
			check(t, err)
			other.Close()
			_, err = other.GetAllStores(Context(t))
			want(t, err != nil, "a closed client is served")
		},
		"GetAllStores": func(t *testing.T) {
			var addresses []string
			for _, s := range must(c.RPC.GetAllStores(Context(t))).of(t) {
				addresses = append(addresses, s.Address)
			}
			equal(t, "the list", slices.Sorted(slices.Values(addresses)), slices.Sorted(slices.Values(c.stores)))
		},
		"GetStore": func(t *testing.T) {
			s := must(r.GetStore(Context(t), c.RPC, c.EmptyRegions(t)[0].Leader.StoreId)).of(t)
			want(t, slices.Contains(c.stores, s.Address) && s.State == metapb.StoreState_Up, s)
		},
		"Get": func(t *testing.T) {
			resp := must(c.RPC.Get(Context(t), []byte("/ms"), opt.WithPrefix())).of(t)
			want(t, len(resp.Kvs) == 0 && resp.Header.ClusterId == c.RPC.GetClusterID(Context(t)), resp)
		},
		"LoadResourceGroups": func(t *testing.T) {
			groups, _, err := c.RPC.LoadResourceGroups(Context(t))
			want(t, err == nil && len(groups) == 0, err)
		},
		"UpdateGCSafePoint": func(t *testing.T) {
			held := c.hold(t, "backup")
			equal(t, "the safe point", must(c.RPC.UpdateGCSafePoint(Context(t), c.Now(t))).of(t), held)
		},
		"GetAllKeyspaces": func(t *testing.T) {
			equal(t, "the number", len(must(c.RPC.GetAllKeyspaces(Context(t), 1, 10)).of(t)), 0)
		},
		"UpdateServiceGCSafePoint": func(t *testing.T) {
			reached := must(c.RPC.UpdateGCSafePoint(Context(t), c.Now(t))).of(t)
			equal(t, "the minimum", must(c.RPC.UpdateServiceGCSafePoint(Context(t), "late", 60, reached-1)).of(t), reached)
		},
	}
	c.addTimestampChecks(checks)
	c.addLookUpChecks(checks, members)
	c.addSplitChecks(checks)
	return checks
}

// options turns on what sends calls to followers.
func (c *Cluster) options(t *testing.T) {
	r := c.EmptyRegions(t)[0]
	for _, option := range []opt.DynamicOption{opt.EnableFollowerHandle, opt.EnableTSOFollowerProxy} {
		check(t, c.RPC.UpdateOption(option, true))
		for range 20 {
			sameRegions(t, []*router.Region{r}, must(c.RPC.GetRegion(Context(t), r.Meta.StartKey, opt.WithAllowFollowerHandle())).of(t))
			before := c.Now(t)
			want(t, c.Now(t) > before, before)
		}
		check(t, c.RPC.UpdateOption(option, false))
	}
	eventually(t, "the client to return to the leader", func() bool { _, _, err := c.RPC.GetTS(Context(t)); return err == nil })
}

func (c *Cluster) addTimestampChecks(checks Checks) {
	for name, get := range map[string]func(*testing.T) (int64, int64, error){
		"GetTS":           func(t *testing.T) (int64, int64, error) { return c.RPC.GetTS(Context(t)) },
		"GetMinTS":        func(t *testing.T) (int64, int64, error) { return c.RPC.GetMinTS(Context(t)) },
		"GetLocalTS":      func(t *testing.T) (int64, int64, error) { return c.RPC.GetLocalTS(Context(t), "global") },
		"GetTSAsync":      func(t *testing.T) (int64, int64, error) { return c.RPC.GetTSAsync(Context(t)).Wait() },
		"GetLocalTSAsync": func(t *testing.T) (int64, int64, error) { return c.RPC.GetLocalTSAsync(Context(t), "global").Wait() },
	} {
		checks[name] = func(t *testing.T) {
			before := c.Now(t)
			physical, logical, err := get(t)
			check(t, err)
			ts := uint64(physical<<18 + logical)
			want(t, before < ts && ts < c.Now(t) && time.Since(time.UnixMilli(physical)).Abs() < time.Minute, ts)
		}
	}
}

func sameRegions(t *testing.T, wanted []*router.Region, got ...*router.Region) {
	t.Helper()
	equal(t, "the number of regions", len(got), len(wanted))
	for i, r := range got {
		want(t, r != nil && r.Leader.GetId() != 0, r)
		equal(t, "the region", r.Meta.String(), wanted[i].Meta.String())
	}
}

func (c *Cluster) addLookUpChecks(checks Checks, members []string) {
	for name, check := range map[string]func(*testing.T, []*router.Region){
		"GetRegion": func(t *testing.T, rs []*router.Region) {
			sameRegions(t, rs[1:2], must(c.RPC.GetRegion(Context(t), append(slices.Clip(rs[1].Meta.StartKey), 0), opt.WithBuckets())).of(t))
		},
		"GetPrevRegion": func(t *testing.T, rs []*router.Region) {
			sameRegions(t, rs[:1], must(c.RPC.GetPrevRegion(Context(t), rs[1].Meta.StartKey)).of(t))
		},
		"GetRegionByID": func(t *testing.T, rs []*router.Region) {
			sameRegions(t, rs[2:], must(c.RPC.GetRegionByID(Context(t), rs[2].Meta.Id)).of(t))
		},
		"GetRegionFromMember": func(t *testing.T, rs []*router.Region) {
			urls := strings.Split("http://"+strings.Join(members, ",http://"), ",")
			sameRegions(t, rs[:1], must(c.RPC.GetRegionFromMember(Context(t), rs[0].Meta.StartKey, urls)).of(t))
		},
		"ScanRegions": func(t *testing.T, rs []*router.Region) {
			sameRegions(t, rs, must(c.RPC.ScanRegions(Context(t), rs[0].Meta.StartKey, rs[2].Meta.EndKey, 10)).of(t)...)
			sameRegions(t, rs[:2], must(c.RPC.ScanRegions(Context(t), rs[0].Meta.StartKey, nil, 2)).of(t)...)
		},
		"BatchScanRegions": func(t *testing.T, rs []*router.Region) {
			ranges := []router.KeyRange{{StartKey: rs[0].Meta.StartKey, EndKey: rs[0].Meta.EndKey}, {StartKey: rs[2].Meta.StartKey, EndKey: rs[2].Meta.EndKey}}
			sameRegions(t, []*router.Region{rs[0], rs[2]}, must(c.RPC.BatchScanRegions(Context(t), ranges, 10)).of(t)...)
		},
	} {
		checks[name] = func(t *testing.T) { check(t, c.EmptyRegions(t)) }
	}
}

func (c *Cluster) addSplitChecks(checks Checks) {
	begin := func(t *testing.T, keys [][]byte, ids []uint64) {
		equal(t, "the number of regions", len(ids), len(keys))
		for i, id := range ids {
			equal(t, "the start key", must(c.RPC.GetRegionByID(Context(t), id)).of(t).Meta.StartKey, keys[i])
		}
	}
	checks["SplitRegions"] = func(t *testing.T) {
		keys := c.newKeys(3)
		resp := must(c.RPC.SplitRegions(Context(t), keys, opt.WithRetry(3))).of(t)
		equal(t, "the percentage", resp.FinishedPercentage, 100)
		begin(t, keys, resp.RegionsId)
	}
	checks["SplitAndScatterRegions"] = func(t *testing.T) {
		keys := c.newKeys(3)
		resp := must(c.RPC.SplitAndScatterRegions(Context(t), keys, opt.WithGroup("suite"))).of(t)
		equal(t, "the percentage", resp.SplitFinishedPercentage, 100)
		begin(t, keys, resp.RegionsId)
		c.awaitOperators(t, resp.RegionsId...)
	}
	checks["ScatterRegion"] = func(t *testing.T) {
		r := c.NewRegions(t, 1)[0]
		check(t, c.RPC.ScatterRegion(Context(t), r.Meta.Id))
		c.awaitOperators(t, r.Meta.Id)
		want(t, c.RPC.ScatterRegion(Context(t), 1<<40) != nil, "an unknown region is scattered")
	}
	checks["ScatterRegions"] = func(t *testing.T) {
		var ids []uint64
		for _, r := range c.NewRegions(t, 6) {
			ids = append(ids, r.Meta.Id)
		}
		equal(t, "the percentage", must(c.RPC.ScatterRegions(Context(t), ids)).of(t).FinishedPercentage, 100)
		c.awaitOperators(t, ids...)
		leaders := make(map[uint64]bool)
		for _, id := range ids {
			leaders[must(c.RPC.GetRegionByID(Context(t), id)).of(t).Leader.GetStoreId()] = true
		}
		want(t, len(leaders) > 1 && !leaders[0], leaders)
	}
	checks["GetOperator"] = func(t *testing.T) {
		r := c.NewRegions(t, 1)[0]
		c.transfer(t, r, Follower(r))
		c.awaitOperators(t, r.Meta.Id)
		resp := must(c.RPC.GetOperator(Context(t), r.Meta.Id)).of(t)
		want(t, string(resp.Desc) == "transfer-leader" && resp.Status == pdpb.OperatorStatus_SUCCESS, resp)
		equal(t, "the error", must(c.RPC.GetOperator(Context(t), 1<<40)).of(t).Header.Error.GetType(), pdpb.ErrorType_REGION_NOT_FOUND)
	}
}

// awaitOperators waits until no operator runs on the regions.
func (c *Cluster) awaitOperators(t *testing.T, ids ...uint64) {
	t.Helper()
	ctx := Context(t)
	for _, id := range ids {
		eventually(t, "an operator to end", func() bool { return must(c.RPC.GetOperator(ctx, id)).of(t).Status != pdpb.OperatorStatus_RUNNING })
	}
}
