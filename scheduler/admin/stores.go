package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// Store is a store's registration and its latest statistics.
type Store struct {
	Store  StoreMeta `json:"store"`
	Status struct {
		Capacity      string `json:"capacity"`
		Available     string `json:"available"`
		UsedSize      string `json:"used_size"`
		LeaderCount   int    `json:"leader_count"`
		RegionCount   int    `json:"region_count"`
		LastHeartbeat string `json:"last_heartbeat_ts,omitempty"`
		IsBusy        bool   `json:"is_busy,omitempty"`
		SlowScore     uint64 `json:"slow_score,omitempty"`

		// Sizes are in MiB, rounded up. The schedulers even out the scores. Weights are always 1.
		LeaderSize   uint64  `json:"leader_size"`
		LeaderScore  float64 `json:"leader_score"`
		LeaderWeight float64 `json:"leader_weight"`
		RegionSize   uint64  `json:"region_size"`
		RegionScore  float64 `json:"region_score"`
		RegionWeight float64 `json:"region_weight"`

		Started            time.Time `json:"start_ts,omitzero"`
		Uptime             string    `json:"uptime,omitempty"` // at the last heartbeat
		SendingSnapshots   uint32    `json:"sending_snap_count,omitempty"`
		ReceivingSnapshots uint32    `json:"receiving_snap_count,omitempty"`
	} `json:"status"`
	Leaving *Leaving `json:"leaving,omitempty"` // nil unless the store is being removed
	Silence *Silence `json:"silence,omitempty"` // nil unless the store does not answer
}

// Silence describes a store that does not answer. Its fields are empty if it has no replicas.
type Silence struct {
	RepairIn string `json:"repair_in,omitempty"` // until its replicas are replaced; empty if repair is off
	Repair   string `json:"repair,omitempty"`    // the same as a sentence, with any obstacle
}

// StoreMeta is a store's registration.
type StoreMeta struct {
	ID            uint64            `json:"id"`
	Address       string            `json:"address"` // empty until the store has registered
	PeerAddress   string            `json:"peer_address,omitempty"`
	StatusAddress string            `json:"status_address,omitempty"`
	Version       string            `json:"version"`                  // of TiKV, whose protocol the store speaks
	Release       string            `json:"release,omitempty"`        // of Flotilla; earlier releases report none
	SingleProcess bool              `json:"single_process,omitempty"` // flotilla server runs the store
	GitHash       string            `json:"git_hash,omitempty"`
	Labels        map[string]string `json:"labels,omitempty"` // PD's clients get a list of keys and values
	NodeState     int32             `json:"node_state"`
	State         int32             `json:"state"` // 0 up, 1 leaving, 2 removed
	StateName     string            `json:"state_name"`
	NodeStateName string            `json:"node_state_name"`
	Staged        bool              `json:"staged,omitempty"` // it waits for a plan to admit it
	StartedAt     int64             `json:"start_timestamp,omitempty"`
	LastHeartbeat int64             `json:"last_heartbeat,omitempty"` // Unix nanoseconds; 0: never
}

// Leaving is the progress of a store's removal.
type Leaving struct {
	Left     int    `json:"replicas_left"`
	Moving   int    `json:"replicas_moving"`
	Stuck    int    `json:"replicas_stuck,omitempty"` // their regions may need this store
	WaitsFor string `json:"waits_for,omitempty"`
	Off      bool   `json:"replica_checker_off,omitempty"` // no replica will move

	Progress    float64 `json:"progress,omitempty"`     // the part of the store's bytes that has moved, from 0 to 1
	LeftSeconds float64 `json:"left_seconds,omitempty"` // at the rate so far; 0: unknown
}

// Stores is a list of stores.
type Stores struct {
	Count  int      `json:"count"`
	Stores []*Store `json:"stores"`
}

// RemovedTombstones lists, by id, the removed stores that were dropped from the list of stores,
// and the ones that stay because regions still have replicas on them.
type RemovedTombstones struct {
	Forgotten  []uint64 `json:"forgotten"`
	StillNamed []uint64 `json:"still_named_by_regions"`
}

// Stores returns all stores, including removed ones.
func (c *Client) Stores(ctx context.Context) (*Stores, json.RawMessage, error) {
	return call[Stores](ctx, c, http.MethodGet, "stores?state=0&state=1&state=2", nil)
}

// RemovedStores returns the stores that were removed permanently.
func (c *Client) RemovedStores(ctx context.Context) (*Stores, json.RawMessage, error) {
	return call[Stores](ctx, c, http.MethodGet, "stores?state=2", nil)
}

// Store returns the store with the given id.
func (c *Client) Store(ctx context.Context, id uint64) (*Store, json.RawMessage, error) {
	return call[Store](ctx, c, http.MethodGet, fmt.Sprintf("store/%d", id), nil)
}

// RemoveStore starts to move a store's replicas away. Once empty, the store is removed permanently.
func (c *Client) RemoveStore(ctx context.Context, id uint64) (*Store, json.RawMessage, error) {
	return call[Store](ctx, c, http.MethodDelete, fmt.Sprintf("store/%d", id), nil)
}

// KeepStore cancels a removal that has not finished.
func (c *Client) KeepStore(ctx context.Context, id uint64) (*Store, json.RawMessage, error) {
	return call[Store](ctx, c, http.MethodPost, fmt.Sprintf("store/%d/state?state=Up", id), nil)
}

// RemoveTombstones drops removed stores from the list of stores. Their ids are still rejected.
func (c *Client) RemoveTombstones(ctx context.Context) (*RemovedTombstones, json.RawMessage, error) {
	return call[RemovedTombstones](ctx, c, http.MethodDelete, "stores/remove-tombstone", nil)
}
