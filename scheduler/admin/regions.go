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
	ApproximateSize uint64      `json:"approximate_size"` // MiB, as in PD; rounded up
	ApproximateKeys uint64      `json:"approximate_keys"`
}

// Peer is a replica of a region.
type Peer struct {
	ID       uint64 `json:"id"`
	StoreID  uint64 `json:"store_id"`
	RoleName string `json:"role_name"`
}

// DownPeer is a replica that does not respond.
type DownPeer struct {
	Seconds uint64 `json:"down_seconds"`
	Peer    *Peer  `json:"peer"`
}

// Regions is one page of regions. Count is the number of regions in the whole cluster.
type Regions struct {
	Count   int       `json:"count"`
	Regions []*Region `json:"regions"`
}

// MaxRegions is the largest number of regions in one response.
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
