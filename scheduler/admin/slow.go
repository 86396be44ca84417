package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// MaxSlowLimit is the largest SlowQuery.Limit.
const MaxSlowLimit = 1000

// SlowQuery selects slow requests. The zero value selects the newest MaxSlowLimit of all stores.
type SlowQuery struct {
	Limit         int
	Store, Region uint64
}

// SlowRequests is a list of the requests that took longer than their store's threshold.
type SlowRequests struct {
	Now time.Time `json:"now"`

	// ThresholdSeconds is the lowest threshold of the selected stores. It is 0 if none of them is
	// known to record slow requests.
	ThresholdSeconds float64 `json:"threshold_seconds"`

	Requests []SlowRequest `json:"requests"` // newest first

	// Missing lists the stores that did not respond. Requests has what they reported earlier.
	Missing []MissingStore `json:"missing"`
}

// SlowRequest is one request of a client. It holds no keys or values.
type SlowRequest struct {
	Time    time.Time `json:"time"` // when it ended, by the store's clock
	Store   uint64    `json:"store,string"`
	Region  uint64    `json:"region,string"` // 0 if it names none
	Method  string    `json:"method"`        // such as RawPut, also for a command of BatchCommands
	Client  string    `json:"client"`        // the address, and the certificate's name in parentheses
	Seconds float64   `json:"seconds"`
	Phases  []Phase   `json:"phases"`          // those that took time; they add up to Seconds
	Error   string    `json:"error,omitempty"` // its kind, such as not_leader
}

// Phase is the time that a request spent in one phase, such as latch or raft. A later release may
// have other phases.
type Phase struct {
	Name    string  `json:"name"`
	Seconds float64 `json:"seconds"`
}

// MissingStore is a store that did not respond.
type MissingStore struct {
	Store uint64 `json:"store,string"`
	Why   string `json:"why"`
}

// SlowRequests returns the newest slow requests that the stores have recorded.
func (c *Client) SlowRequests(ctx context.Context, q SlowQuery) (*SlowRequests, json.RawMessage, error) {
	values := url.Values{}
	if q.Limit != 0 {
		values.Set("limit", strconv.Itoa(q.Limit))
	}
	if q.Store != 0 {
		values.Set("store", strconv.FormatUint(q.Store, 10))
	}
	if q.Region != 0 {
		values.Set("region", strconv.FormatUint(q.Region, 10))
	}
	return call[SlowRequests](ctx, c, http.MethodGet, "flotilla/slow?"+values.Encode(), nil)
}
