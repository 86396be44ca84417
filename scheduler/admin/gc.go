package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"time"
)

// GC is the state of garbage collection. Durations are text, such as "3h0m0s".
type GC struct {
	Enabled       bool   `json:"enabled"`       // rounds run by the scheduler's clock
	Transactional bool   `json:"transactional"` // other clusters run no rounds
	LifeTime      string `json:"life_time"`
	RunInterval   string `json:"run_interval"`

	Now          Moment `json:"now"`
	TxnSafePoint Moment `json:"txn_safe_point"` // transactions that began before it may be refused
	GCSafePoint  Moment `json:"gc_safe_point"`
	CollectPoint Moment `json:"collect_point"` // stores delete up to it

	// ShortenedTo is the age of the safe point while that is less than LifeTime, because a client
	// or the promotion of a standby has moved it, or LifeTime was raised.
	ShortenedTo string `json:"shortened_to,omitempty"`

	HeldBy *Hold  `json:"held_by"` // what keeps the safe point back, if anything
	Holds  []Hold `json:"holds"`

	Running      bool      `json:"running"`
	Failures     int       `json:"failures"`          // rounds that have failed since the last success
	Failure      string    `json:"failure,omitempty"` // why the last of them failed
	FailingSince time.Time `json:"failing_since,omitzero"`

	HeldKey TxnKey             `json:"held_key,omitempty"` // a locked key, if HeldBy is a transaction
	Stuck   []StuckTransaction `json:"stuck,omitempty"`    // the oldest first, and at most ten

	Keyspaces []KeyspaceGC `json:"keyspaces,omitempty"` // those with a shorter history
}

// KeyspaceGC is the state of garbage collection in a keyspace that has chosen a shorter history, or
// whose safe point is still ahead of the cluster's because it once had.
type KeyspaceGC struct {
	ID               uint32 `json:"id"`
	Name             string `json:"name"`
	LifeTime         string `json:"life_time"` // the one in force, which may be the cluster's
	FollowCompaction bool   `json:"follow_compaction"`
	SafePoint        Moment `json:"safe_point"`
	HeldBy           *Hold  `json:"held_by"`
}

// StuckTransaction is a transaction whose locks a round could not end. Rounds fail once the safe
// point has reached it.
type StuckTransaction struct {
	Start  Moment `json:"start"`
	Key    TxnKey `json:"key"` // one of its locked keys
	Reason string `json:"reason"`
}

// Moment is a timestamp with its wall time. The timestamp is a string in JSON, because JavaScript
// and jq round such large numbers.
type Moment struct {
	Timestamp uint64    `json:"timestamp,string"`
	Time      time.Time `json:"time,omitzero"` // absent for timestamp 0
}

// Hold keeps the transaction safe point at or before a time.
type Hold struct {
	Kind    string    `json:"kind"` // a safepoint.Kind
	Name    string    `json:"name,omitempty"`
	From    string    `json:"from,omitempty"`  // the host that set it last
	Owner   string    `json:"owner,omitempty"` // the user who set it; absent for an administrator, and without TLS
	At      Moment    `json:"at"`
	Since   time.Time `json:"since"` // when it was set; in GC.HeldBy, when it began to keep the safe point back
	Expires time.Time `json:"expires,omitzero"`

	// Warning is set in the response to a HoldRequest that comes too late for some keyspaces.
	Warning string `json:"warning,omitempty"`
}

// HoldRequest sets a barrier, or moves or renews the one of that name.
type HoldRequest struct {
	Name string `json:"name"`
	At   uint64 `json:"at,string,omitempty"` // a timestamp; 0 means the present
	TTL  string `json:"ttl"`                 // a duration such as "24h", or "forever"
}

// ServiceSafePoints is PD's view of the holds.
type ServiceSafePoints struct {
	Services    []ServiceSafePoint `json:"service_gc_safe_points"`
	Min         uint64             `json:"min_service_gc_safe_point"`
	GCSafePoint uint64             `json:"gc_safe_point"`
}

// ServiceSafePoint is a hold, or the transaction safe point under the name gc_worker.
type ServiceSafePoint struct {
	Service   string `json:"service_id"`
	ExpiredAt int64  `json:"expired_at"` // Unix seconds; the largest number means never
	SafePoint uint64 `json:"safe_point"`
}

const gcRoute = "flotilla/gc"

// GC returns the state of garbage collection.
func (c *Client) GC(ctx context.Context) (*GC, json.RawMessage, error) {
	return call[GC](ctx, c, http.MethodGet, gcRoute, nil)
}

// RunGC runs a round of garbage collection, and returns the state after it. A round that has failed
// shows in Failure. The round goes on if ctx ends.
func (c *Client) RunGC(ctx context.Context) (*GC, json.RawMessage, error) {
	return call[GC](ctx, c, http.MethodPost, gcRoute+"/run", nil)
}

// Hold sets a barrier and returns it.
func (c *Client) Hold(ctx context.Context, req HoldRequest) (*Hold, json.RawMessage, error) {
	return call[Hold](ctx, c, http.MethodPost, gcRoute+"/holds", req)
}

// Release removes a barrier or a service safe point, or else a global barrier, and returns it.
func (c *Client) Release(ctx context.Context, name string) (*Hold, json.RawMessage, error) {
	return call[Hold](ctx, c, http.MethodDelete, gcRoute+"/holds?name="+url.QueryEscape(name), nil)
}
