package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// Transfers lists the replicas that are on their way to a store.
type Transfers struct {
	Transfers []Transfer    `json:"transfers"` // those that have begun come first, by region
	Total     TransferTotal `json:"total"`     // also of those that the limit of the request leaves out
	Notes     []string      `json:"notes"`     // about pauses, and about transfers that cannot be listed
}

// The stages of a Transfer, in their order.
const (
	StageQueued     = "queued"      // its operator has not begun, or copies another replica first
	StageStarting   = "starting"    // the leader adds a learner, and finds that it needs a snapshot
	StageBuilding   = "building"    // the leader writes the snapshot
	StageCopying    = "copying"     // the leader sends the snapshot
	StageInstalling = "installing"  // the receiver puts the snapshot into its engine
	StageCatchingUp = "catching-up" // the replica receives the writes since the snapshot
	StageFinishing  = "finishing"   // the replica gets its vote, and the old one is removed
)

// Transfer is one replica on its way.
type Transfer struct {
	RegionID uint64 `json:"region_id"`
	From     uint64 `json:"from_store_id,omitempty"` // loses its replica afterwards
	To       uint64 `json:"to_store_id"`
	Sender   uint64 `json:"sender_store_id,omitempty"` // the region's leader, from which the bytes come

	// Cause is repair, balance, user, plan, or lagging for a replica without an operator.
	Cause    string    `json:"cause"`
	Operator string    `json:"operator,omitempty"`
	Why      string    `json:"why,omitempty"` // the operator's reason
	Began    time.Time `json:"began,omitzero"`

	Stage    string `json:"stage"`
	WaitsFor string `json:"waits_for,omitempty"` // completes "it waits for"

	// TotalBytes is the size of the snapshot. Until there is one, it is the region's estimated size.
	Bytes          int64   `json:"bytes"`
	TotalBytes     int64   `json:"total_bytes"`
	BytesPerSecond int64   `json:"bytes_per_second"`
	SecondsLeft    float64 `json:"seconds_left,omitempty"` // omitted if it is unknown
	Unmeasured     bool    `json:"unmeasured,omitempty"`   // its stores report no progress, so Bytes says nothing
	Snapshots      int     `json:"snapshots,omitempty"`    // above 1, the copy has begun again
}

// TransferTotal sums up all transfers.
type TransferTotal struct {
	Replicas       int     `json:"replicas"`
	Waiting        int     `json:"waiting"` // of Replicas
	Bytes          int64   `json:"bytes"`
	TotalBytes     int64   `json:"total_bytes"`
	BytesPerSecond int64   `json:"bytes_per_second"`
	SecondsLeft    float64 `json:"seconds_left,omitempty"` // omitted if it is unknown
}

// CanceledTransfer is the result of a cancellation.
type CanceledTransfer struct {
	RegionID uint64    `json:"region_id"`
	Stores   []uint64  `json:"to_store_ids"`      // that do not get the replica
	Removal  *Operator `json:"removal,omitempty"` // of the unfinished replicas, if any; it may still run
	Then     string    `json:"then"`              // what the scheduler does next
}

// StoreTransferLimits are the limits in force on one store.
type StoreTransferLimits struct {
	StoreID uint64        `json:"store_id"`
	Send    TransferLimit `json:"send"`
	Receive TransferLimit `json:"receive"`
	Note    string        `json:"note,omitempty"` // why the store may not follow them
}

// TransferLimit bounds one direction. Each value comes from "store" or "all", if it was set for this
// store or for all, or else from "config", which is the store's configuration.
type TransferLimit struct {
	AtOnce         int    `json:"at_once"` // 0 is a pause
	AtOnceFrom     string `json:"at_once_from"`
	BytesPerSecond int64  `json:"bytes_per_second"` // 0 is no limit
	RateFrom       string `json:"bytes_per_second_from"`
}

// TransferLimitRequest changes limits. Those that it does not name stay.
type TransferLimitRequest struct {
	Store          uint64 `json:"store,omitempty"`     // 0 means all present and future stores
	Direction      string `json:"direction,omitempty"` // send or receive; empty means both
	AtOnce         *int   `json:"at_once,omitempty"`
	BytesPerSecond *int64 `json:"bytes_per_second,omitempty"`
	Reset          bool   `json:"reset,omitempty"` // deletes the limits instead
}

// Transfers returns at most limit transfers, and the total of all.
func (c *Client) Transfers(ctx context.Context, limit int) (*Transfers, json.RawMessage, error) {
	return call[Transfers](ctx, c, http.MethodGet, fmt.Sprintf("flotilla/transfers?limit=%d", limit), nil)
}

// CancelTransfer ends the copying of a region, and waits some seconds until its unfinished replicas
// are removed.
func (c *Client) CancelTransfer(ctx context.Context, region uint64) (*CanceledTransfer, json.RawMessage, error) {
	return call[CanceledTransfer](ctx, c, http.MethodDelete, fmt.Sprintf("flotilla/transfers/%d", region), nil)
}

// TransferLimits returns the limits of the stores that are not removed.
func (c *Client) TransferLimits(ctx context.Context) (list []StoreTransferLimits, raw json.RawMessage, err error) {
	raw, err = c.Do(ctx, http.MethodGet, prefix+"flotilla/transfers/limits", nil, &list)
	return list, raw, err
}

// LimitTransfers changes limits, and returns those of all stores.
func (c *Client) LimitTransfers(ctx context.Context, req TransferLimitRequest) (list []StoreTransferLimits, raw json.RawMessage, err error) {
	raw, err = c.Do(ctx, http.MethodPost, prefix+"flotilla/transfers/limits", req, &list)
	return list, raw, err
}
