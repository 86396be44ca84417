package admin

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"
)

// Operator is a change to a region, running or ended.
type Operator struct {
	RegionID  uint64     `json:"region_id"`
	WithID    uint64     `json:"with_region_id,omitempty"` // the target of a merge
	Name      string     `json:"name"`
	Origin    string     `json:"origin"`
	By        string     `json:"by,omitempty"`  // the checker or scheduler that made it
	Why       string     `json:"why,omitempty"` // its reason
	Status    string     `json:"status"`
	Steps     []Step     `json:"steps"`
	Began     time.Time  `json:"began"`
	Ended     *time.Time `json:"ended,omitempty"`
	EndReason string     `json:"end_reason,omitempty"`
	Hitch     string     `json:"hitch,omitempty"` // why the next step is rejected for now
	Then      string     `json:"then,omitempty"`  // the scheduler's next change to the region
}

// Step is one step of an operator.
type Step struct {
	Step string `json:"step"`
	Done bool   `json:"done"`
}

// OperatorRequest asks for an operator, with PD's names. Name determines which fields apply.
type OperatorRequest struct {
	Name      string   `json:"name"`
	Region    uint64   `json:"region_id,omitempty"`
	Store     uint64   `json:"store_id,omitempty"`
	ToStore   uint64   `json:"to_store_id,omitempty"`
	FromStore uint64   `json:"from_store_id,omitempty"`
	ToStores  []uint64 `json:"to_store_ids,omitempty"`
	Source    uint64   `json:"source_region_id,omitempty"`
	Target    uint64   `json:"target_region_id,omitempty"`
	Policy    string   `json:"policy,omitempty"` // scan, approximate, usekey
	Keys      []string `json:"keys,omitempty"`   // in hexadecimal
}

// Operators returns the running operators.
func (c *Client) Operators(ctx context.Context) (list []Operator, raw json.RawMessage, err error) {
	raw, err = c.Do(ctx, http.MethodGet, prefix+"operators", nil, &list)
	return list, raw, err
}

// EndedOperators returns the operators that ended recently under this leader, the newest last.
func (c *Client) EndedOperators(ctx context.Context) (list []Operator, raw json.RawMessage, err error) {
	raw, err = c.Do(ctx, http.MethodGet, prefix+"operators/records", nil, &list)
	return list, raw, err
}

// Operator returns a region's newest operator.
func (c *Client) Operator(ctx context.Context, region uint64) (*Operator, json.RawMessage, error) {
	return call[Operator](ctx, c, http.MethodGet, fmt.Sprintf("operators/%d", region), nil)
}

// AddOperator starts an operator. It returns a zero Operator if there is nothing to do. The
// second result is the response as the scheduler sent it.
func (c *Client) AddOperator(ctx context.Context, req OperatorRequest) (*Operator, json.RawMessage, error) {
	return call[Operator](ctx, c, http.MethodPost, "operators", req)
}

// CancelOperator cancels a region's operator. A step that was already sent may still take effect.
func (c *Client) CancelOperator(ctx context.Context, region uint64) (*Operator, json.RawMessage, error) {
	return call[Operator](ctx, c, http.MethodDelete, fmt.Sprintf("operators/%d", region), nil)
}
