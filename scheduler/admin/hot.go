package admin

import (
	"context"
	"encoding/json"
	"net/http"
)

// HotRegions lists the busy regions by store. Rates are per second.
type HotRegions struct {
	AsPeer   map[uint64]*HotStore `json:"as_peer"`
	AsLeader map[uint64]*HotStore `json:"as_leader"`
}

// HotStore holds the rates of a whole store, the sums of its busy regions, and these regions with
// the most bytes first.
type HotStore struct {
	StoreBytes   float64   `json:"store_bytes"`
	StoreKeys    float64   `json:"store_keys"`
	StoreQueries float64   `json:"store_query"`
	Bytes        float64   `json:"total_flow_bytes"`
	Keys         float64   `json:"total_flow_keys"`
	Queries      float64   `json:"total_flow_query"`
	Count        int       `json:"regions_count"`
	Regions      []HotPeer `json:"statistics"`
}

// HotPeer is a replica of a busy region.
type HotPeer struct {
	RegionID  uint64   `json:"region_id"`
	StoreID   uint64   `json:"store_id"`
	Stores    []uint64 `json:"stores"`
	IsLeader  bool     `json:"is_leader"`
	IsLearner bool     `json:"is_learner"`
	Degree    int      `json:"hot_degree"` // 3, PD's threshold, once the scheduler may act on it; 1 before
	Bytes     float64  `json:"flow_bytes"`
	Keys      float64  `json:"flow_keys"`
	Queries   float64  `json:"flow_query"`
}

// StoreLoads holds rates per second, by store.
type StoreLoads struct {
	BytesWritten map[uint64]float64 `json:"bytes-write-rate"`
	KeysWritten  map[uint64]float64 `json:"keys-write-rate"`
	Writes       map[uint64]float64 `json:"query-write-rate"`
	BytesRead    map[uint64]float64 `json:"bytes-read-rate"`
	KeysRead     map[uint64]float64 `json:"keys-read-rate"`
	Reads        map[uint64]float64 `json:"query-read-rate"`
}

// HotRegions returns the regions that are busy with one kind of traffic, "read" or "write".
func (c *Client) HotRegions(ctx context.Context, kind string) (*HotRegions, json.RawMessage, error) {
	return call[HotRegions](ctx, c, http.MethodGet, "hotspot/regions/"+kind, nil)
}

// StoreLoads returns the traffic of the stores.
func (c *Client) StoreLoads(ctx context.Context) (*StoreLoads, json.RawMessage, error) {
	return call[StoreLoads](ctx, c, http.MethodGet, "hotspot/stores", nil)
}
