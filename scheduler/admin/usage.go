package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"time"
)

// Usage is what the running gateways have served. It lacks the clients that call the stores
// directly, and callers who have shown no credential of the cluster.
type Usage struct {
	Total RequestFigures `json:"total"`
	Users []UserUsage    `json:"users"` // those with requests in the last hour, sorted by name

	// UnreportedGateways counts the running gateways whose release reports no requests.
	UnreportedGateways int `json:"unreported_gateways"`
}

// UserUsage is what the gateways have served to one user.
type UserUsage struct {
	// User is the name in a certificate or a token. Without TLS it is the keyspace of a port of
	// etcd's API, or empty for the gateways' own ports.
	User string `json:"user"`

	RequestFigures
	LastServed time.Time `json:"last_served,omitzero"`

	// These describe the last rejection, if it was within ten minutes. The reason is "revoked",
	// "token-expired", "tokens-disabled" or "no-permission".
	LastRejected    time.Time `json:"last_rejected,omitzero"`
	RejectedBecause string    `json:"rejected_because,omitempty"`
}

// RequestFigures describe the requests that have ended recently.
type RequestFigures struct {
	PerSecond RequestCounts `json:"per_second"` // the mean of the last minute
	LastHour  RequestCounts `json:"last_hour"`
}

// RequestCounts are numbers or rates of requests.
type RequestCounts struct {
	Requests float64 `json:"requests"` // including the others
	Errors   float64 `json:"errors"`   // requests that the cluster or a limit of a gateway has failed
	Rejected float64 `json:"rejected"` // requests that lacked a valid credential or a permission
}

// Usage returns what the gateways have served.
func (c *Client) Usage(ctx context.Context) (*Usage, json.RawMessage, error) {
	return call[Usage](ctx, c, http.MethodGet, "flotilla/usage", nil)
}
