package pdsuite

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pdhttp "github.com/tikv/pd/client/http"
)

func (c *Cluster) addStoreChecks(checks Checks) {
	first := func(t *testing.T) int64 { return must(c.HTTP.GetStores(Context(t))).of(t).Stores[0].Store.ID }
	get := func(t *testing.T, id int64) *pdhttp.StoreInfo {
		return must(c.HTTP.GetStore(Context(t), uint64(id))).of(t)
	}
	rack := pdhttp.StoreLabel{Key: "rack", Value: "r1"}

	checks["GetStores"] = func(t *testing.T) {
		eventually(t, "the stores to lead all regions", func() bool {
			var leaders int64
			stores := must(c.HTTP.GetStores(Context(t))).of(t)
			equal(t, "the count", stores.Count, len(c.stores))
			for _, s := range stores.Stores {
				want(t, slices.Contains(c.stores, s.Store.Address), s)
				leaders += s.Status.LeaderCount
			}
			return leaders == must(c.HTTP.GetRegions(Context(t))).of(t).Count
		})
	}
	checks["GetStore"] = func(t *testing.T) {
		id := int64(c.EmptyRegions(t)[0].Leader.StoreId)
		s := get(t, id)
		want(t, s.Store.ID == id && s.Store.State == 0 && s.Store.StateName == "Up" && s.Store.Version != "" && s.Store.StatusAddress != "", s.Store)
		want(t, strings.HasSuffix(s.Status.Capacity, "iB") && s.Status.LeaderCount > 0 && s.Status.RegionCount >= s.Status.LeaderCount, s.Status)
		want(t, s.Status.LeaderWeight == 1 && s.Status.LeaderScore == float64(s.Status.LeaderCount), s.Status)
		want(t, time.Since(s.Status.StartTS) < time.Hour && !s.Status.LastHeartbeatTS.Before(s.Status.StartTS), s.Status)
		_, err := c.HTTP.GetStore(Context(t), 1<<40)
		want(t, err != nil && strings.Contains(err.Error(), "404"), err)
	}
	checks["GetMinResolvedTSByStoresIDs"] = func(t *testing.T) { // txnsuite has a cluster in which the time advances
		id := uint64(first(t))
		least, ofStores, err := c.HTTP.GetMinResolvedTSByStoresIDs(Context(t), []uint64{id})
		check(t, err)
		equal(t, "the resolved times", ofStores, map[uint64]uint64{id: least})
		want(t, least <= c.Now(t), least)
	}
	checks["DeleteStore"] = func(t *testing.T) {
		id := int64(c.EmptyRegions(t)[0].Leader.StoreId) // its replicas stay, because repair is off
		check(t, c.HTTP.DeleteStore(Context(t), uint64(id)))
		s := get(t, id).Store
		want(t, s.State == 1 && s.StateName == "Offline", s)
		c.post(t, fmt.Sprintf("store/%d/state?state=Up", id), "")
	}
	checks["SetStoreLabels"] = func(t *testing.T) {
		check(t, c.HTTP.SetStoreLabels(Context(t), first(t), map[string]string{"zone": "east"}))
		want(t, slices.Contains(get(t, first(t)).Store.Labels, pdhttp.StoreLabel{Key: "zone", Value: "east"}), "the label is missing")
		want(t, c.HTTP.SetStoreLabels(Context(t), first(t), map[string]string{"a b": "c"}) != nil, "a malformed label is accepted")
	}
	checks["DeleteStoreLabel"] = func(t *testing.T) {
		check(t, c.HTTP.SetStoreLabels(Context(t), first(t), map[string]string{rack.Key: rack.Value}))
		want(t, slices.Contains(get(t, first(t)).Store.Labels, rack), "the label is missing")
		check(t, c.HTTP.DeleteStoreLabel(Context(t), first(t), rack.Key))
		want(t, !slices.Contains(get(t, first(t)).Store.Labels, rack), "the label stays")
	}
}
