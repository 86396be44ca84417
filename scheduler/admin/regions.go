package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
)

// Region is a region as its leader last reported it.
type Region struct {
	ID       uint64 `json:"id"`
	StartKey string `json:"start_key"`
	EndKey   string `json:"end_key"`
	Epoch    struct {
		ConfVer uint64 `json:"conf_ver"`
		Version uint64 `json:"version"`
	} `json:"epoch"`
	Peers           []*Peer     `json:"peers"`
	Leader          *Peer       `json:"leader,omitempty"`
	DownPeers       []*DownPeer `json:"down_peers,omitempty"`
	PendingPeers    []*Peer     `json:"pending_peers,omitempty"`
	WrittenBytes    uint64      `json:"written_bytes"`
	ReadBytes       uint64      `json:"read_bytes"`
	WrittenKeys     uint64      `json:"written_keys"`
	ReadKeys        uint64      `json:"read_keys"`
	ApproximateSize uint64      `json:"approximate_size"` // MiB, as in PD: rounded up, 1 if empty, 0 if unknown
	ApproximateKeys uint64      `json:"approximate_keys"`

	// ApproximateBytes is the size without rounding, and 0 for an empty region. It is nil until the
	// region has reported its size.
	ApproximateBytes *uint64 `json:"approximate_bytes,omitempty"`
}

// Peer is a replica of a region.
type Peer struct {
	ID        uint64 `json:"id"`
	StoreID   uint64 `json:"store_id"`
	Role      int32  `json:"role,omitempty"` // metapb.PeerRole
	RoleName  string `json:"role_name"`
	IsLearner bool   `json:"is_learner,omitempty"`
}

// DownPeer is a replica that does not respond.
type DownPeer struct {
	Seconds uint64 `json:"down_seconds"`
	Peer    *Peer  `json:"peer"`
}

// Regions is a list of regions. For a page, Count is the number of regions in the whole cluster.
type Regions struct {
	Count   int       `json:"count"`
	Regions []*Region `json:"regions"`
}

// RegionStats sums up the regions of a key range. Sizes are in MiB, and the maps are by store.
type RegionStats struct {
	Count      int    `json:"count"`
	EmptyCount int    `json:"empty_count"`
	Size       uint64 `json:"storage_size"`
	Keys       uint64 `json:"storage_keys"`

	LeaderCount map[uint64]uint64 `json:"store_leader_count"`
	LeaderSize  map[uint64]uint64 `json:"store_leader_size"`
	LeaderKeys  map[uint64]uint64 `json:"store_leader_keys"`
	PeerCount   map[uint64]uint64 `json:"store_peer_count"`
	PeerSize    map[uint64]uint64 `json:"store_peer_size"`
	PeerKeys    map[uint64]uint64 `json:"store_peer_keys"`
	Engine      map[uint64]string `json:"store_engine"` // always tikv
}

// MaxRegions is the largest number of regions in one page.
const MaxRegions = 1000

// Regions returns up to limit regions in key order, starting with the region that holds from.
func (c *Client) Regions(ctx context.Context, from []byte, limit int) (*Regions, json.RawMessage, error) {
	return call[Regions](ctx, c, http.MethodGet, fmt.Sprintf("regions?limit=%d&key=%x", limit, from), nil)
}

// Region returns the region with the given id.
func (c *Client) Region(ctx context.Context, id uint64) (*Region, json.RawMessage, error) {
	return call[Region](ctx, c, http.MethodGet, fmt.Sprintf("region/id/%d", id), nil)
}

// RegionByKey returns the region that holds key. A path cannot carry the empty key, so the next
// key, a zero byte, is sent in its place.
func (c *Client) RegionByKey(ctx context.Context, key []byte) (*Region, json.RawMessage, error) {
	if len(key) == 0 {
		key = []byte{0}
	}
	return call[Region](ctx, c, http.MethodGet, fmt.Sprintf("region/key/%x?format=hex", key), nil)
}

// Processed is the response to a split or a scatter.
type Processed struct {
	Percent int      `json:"processed-percentage"`
	Regions []uint64 `json:"regions-id"`        // after a split: those that begin at its keys
	Why     string   `json:"why,omitempty"`     // the first failure
	Pending bool     `json:"pending,omitempty"` // the split has not failed, and another call goes on with it
}

// SplitRegions splits at hexadecimal keys, and waits some seconds for the result.
func (c *Client) SplitRegions(ctx context.Context, keys []string) (*Processed, json.RawMessage, error) {
	return call[Processed](ctx, c, http.MethodPost, "regions/split", map[string]any{"split_keys": keys})
}

// ScatterRegions begins to spread regions over the stores.
func (c *Client) ScatterRegions(ctx context.Context, ids []uint64) (*Processed, json.RawMessage, error) {
	return call[Processed](ctx, c, http.MethodPost, "regions/scatter", map[string]any{"regions_id": ids})
}
