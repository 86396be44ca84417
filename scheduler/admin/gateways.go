package admin

import (
	"context"
	"encoding/json"
	"net/http"
)

// Gateways lists the gateways that have reported to the present leader within ten minutes.
type Gateways struct {
	Gateways []Gateway `json:"gateways"`
}

// Gateway describes a gateway by its last report.
type Gateway struct {
	Address     string    `json:"address"`
	AgeSeconds  float64   `json:"age_seconds"`           // of the report
	Silent      bool      `json:"silent"`                // several reports are overdue
	Unreachable []Subject `json:"unreachable,omitempty"` // stores and schedulers

	// Etcd has the host:port at which it serves etcd's API, by the name of the keyspace.
	Etcd map[string]string `json:"etcd,omitempty"`
}

// Gateways returns the gateways that have reported recently.
func (c *Client) Gateways(ctx context.Context) (*Gateways, json.RawMessage, error) {
	return call[Gateways](ctx, c, http.MethodGet, "flotilla/gateways", nil)
}
