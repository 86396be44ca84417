package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
)

// Unlimited is the rate that means no limit, as in PD.
const Unlimited = 1e8

// StoreLimit is how many replicas a minute the scheduler may add to a store, and remove from it.
type StoreLimit struct {
	Add    float64 `json:"add-peer"`
	Remove float64 `json:"remove-peer"`
}

// LimitRequest sets the limits of stores.
type LimitRequest struct {
	Rate   float64           `json:"rate"`
	Type   string            `json:"type,omitempty"`   // add-peer or remove-peer; empty means both
	Labels map[string]string `json:"labels,omitempty"` // limits a request for all stores to those with these labels
}

// Progress is how far one store, or all leaving stores, have been drained.
type Progress struct {
	Action      string  `json:"action"` // always removing
	StoreID     uint64  `json:"store_id,omitempty"`
	Progress    float64 `json:"progress"`      // from 0 to 1
	Speed       float64 `json:"current_speed"` // MiB a second
	LeftSeconds float64 `json:"left_seconds"`  // the largest number while it is unknown, as in PD
}

// StoreLimits returns the limits by store.
func (c *Client) StoreLimits(ctx context.Context) (limits map[uint64]StoreLimit, raw json.RawMessage, err error) {
	raw, err = c.Do(ctx, http.MethodGet, prefix+"stores/limit", nil, &limits)
	return limits, raw, err
}

// LimitStore sets the limits of a store or, if id is 0, of all present and future stores.
func (c *Client) LimitStore(ctx context.Context, id uint64, req LimitRequest) (json.RawMessage, error) {
	route := "stores/limit"
	if id != 0 {
		route = fmt.Sprintf("store/%d/limit", id)
	}
	return c.Do(ctx, http.MethodPost, prefix+route, req, nil)
}

// LabelStore gives a store labels, and deletes those whose value is empty. With replace it also
// deletes all others.
func (c *Client) LabelStore(ctx context.Context, id uint64, labels map[string]string, replace bool) (*Store, json.RawMessage, error) {
	return call[Store](ctx, c, http.MethodPost, fmt.Sprintf("store/%d/label?force=%t", id, replace), labels)
}
