package admin

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
)

// Gateways lists the gateways that have reported to the present leader within ten minutes, and
// those that findings name as missing.
type Gateways struct {
	Gateways []Gateway `json:"gateways"`

	// InitialEtcdFormat is the format that the commands of 0.6.0 give to new etcd keyspaces.
	InitialEtcdFormat uint64 `json:"initial_etcd_format,omitempty"`
}

// The states of a Gateway.
const (
	GatewayUp      = "up"
	GatewayDown    = "down"    // it has fallen silent
	GatewayStopped = "stopped" // it has shut down in order, or is silent and of a release that cannot say so
	GatewayUnknown = "unknown" // it has not reported yet to a scheduler that has just begun to lead
)

// Gateway describes a gateway by its last report.
type Gateway struct {
	Address     string    `json:"address"`
	AgeSeconds  float64   `json:"age_seconds"`           // of the report
	Silent      bool      `json:"silent"`                // several reports are overdue, or it has stopped
	Unreachable []Subject `json:"unreachable,omitempty"` // stores and schedulers

	// A scheduler of 0.5.0 sets neither of these. Host is the name at which other machines reach it.
	State string `json:"state,omitempty"`
	Host  string `json:"host,omitempty"`

	// Etcd has the host:port at which it serves etcd's API, by the name of the keyspace.
	Etcd map[string]string `json:"etcd,omitempty"`

	// ClusterPorts has the keyspaces whose ports it has from the cluster, and not from its configuration.
	// The value is empty, or says why the port cannot be opened. It adds EtcdPortOffset to these ports.
	ClusterPorts   map[string]string `json:"cluster_ports,omitempty"`
	EtcdPortOffset int               `json:"etcd_port_offset,omitempty"`

	// StoppedKeyspaces are those that it does not serve until they are restored or rebuilt.
	// UndoingKeyspaces are those among them that only wait for the end of flotilla undo.
	StoppedKeyspaces []string `json:"stopped_keyspaces,omitempty"`
	UndoingKeyspaces []string `json:"undoing_keyspaces,omitempty"`

	// EtcdFormat is the newest format of such keyspaces that it reads.
	EtcdFormat uint64 `json:"etcd_format,omitempty"`
}

// Gateways returns the gateways that have reported recently.
func (c *Client) Gateways(ctx context.Context) (*Gateways, json.RawMessage, error) {
	return call[Gateways](ctx, c, http.MethodGet, "flotilla/gateways", nil)
}

// ForgetGateway drops a gateway and its findings until it reports again. It returns the other gateways.
func (c *Client) ForgetGateway(ctx context.Context, address string) (*Gateways, json.RawMessage, error) {
	return call[Gateways](ctx, c, http.MethodDelete, "flotilla/gateways/"+url.PathEscape(address), nil)
}
