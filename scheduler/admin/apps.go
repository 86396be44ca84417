package admin

import (
	"context"
	"encoding/json"
	"net/http"
)

// Apps lists the applications, sorted by name and keyspace. While permissions are on, a client that is
// no administrator sees only itself.
type Apps struct {
	Apps []App `json:"apps"`
}

// App is a user with a permission on a keyspace. A user of several keyspaces has an App for each.
type App struct {
	Name       string `json:"name"`
	Keyspace   string `json:"keyspace"`
	Permission string `json:"permission"`     // "read" or "write"
	State      string `json:"keyspace_state"` // "creating", "enabled", "disabled" or "dropped"

	Etcd bool `json:"etcd"`                // the keyspace is for etcd's API
	Port int  `json:"etcd_port,omitempty"` // of that API

	// Endpoints has the URL at which each running gateway serves the application.
	Endpoints []string `json:"endpoints"`

	// OutOfService means that the gateways reject all requests of the keyspace, until it is repaired
	// or an undo has finished.
	OutOfService bool `json:"out_of_service,omitempty"`

	// Unopened lists the running gateways that should listen on Port, and do not.
	Unopened []UnopenedPort `json:"unopened,omitempty"`
}

// AppDropped is the State of an application whose keyspace waits for its deletion.
const AppDropped = "dropped"

// UnopenedPort names a gateway that does not listen on a port of etcd's API.
type UnopenedPort struct {
	Gateway string `json:"gateway"`
	Error   string `json:"error,omitempty"` // empty if the gateway has not tried
}

// EtcdPort is the port of an etcd keyspace.
type EtcdPort struct {
	Keyspace string `json:"keyspace"`
	Port     int    `json:"port"`
}

// EtcdPortRequest asks for the port of a keyspace.
type EtcdPortRequest struct {
	Keyspace string `json:"keyspace"`
	Port     int    `json:"port,omitempty"` // 0 lets the cluster choose

	// Configured has ports from the files of gateways, which may not be running with them yet.
	Configured []EtcdPort `json:"configured,omitempty"`
}

// RemoveAppRequest names an application to remove.
type RemoveAppRequest struct {
	Name   string   `json:"name"`
	Drop   []string `json:"drop,omitempty"` // keyspaces that it may write, and that nobody else uses
	DryRun bool     `json:"dry_run,omitempty"`
}

// RemovedApp says what has become of the keyspaces of a removed application.
type RemovedApp struct {
	Name        string     `json:"name"`
	Kept        []string   `json:"kept_keyspaces,omitempty"`
	Dropped     []string   `json:"dropped_keyspaces,omitempty"`
	ClosedPorts []EtcdPort `json:"closed_ports,omitempty"`
}

// Apps returns the applications.
func (c *Client) Apps(ctx context.Context) (*Apps, json.RawMessage, error) {
	return call[Apps](ctx, c, http.MethodGet, "flotilla/apps", nil)
}

// RemoveApp takes all permissions and tokens from a user, and closes the ports that nobody else uses. It
// does not revoke certificates. It succeeds for a user without permissions, so that it can be repeated.
func (c *Client) RemoveApp(ctx context.Context, req RemoveAppRequest) (*RemovedApp, json.RawMessage, error) {
	return call[RemovedApp](ctx, c, http.MethodPost, "flotilla/apps/remove", req)
}

// OpenEtcdPort lets all gateways serve an etcd keyspace, on its port or else on a new one. It
// does not wait for them.
func (c *Client) OpenEtcdPort(ctx context.Context, req EtcdPortRequest) (*EtcdPort, json.RawMessage, error) {
	return call[EtcdPort](ctx, c, http.MethodPost, "flotilla/apps/open-port", req)
}

// PrepareEtcdPort precedes the creation of a keyspace that must not inherit the port of an earlier one
// with its name. It retires that port, and returns the one that OpenEtcdPort would choose.
func (c *Client) PrepareEtcdPort(ctx context.Context, req EtcdPortRequest) (*EtcdPort, json.RawMessage, error) {
	return call[EtcdPort](ctx, c, http.MethodPost, "flotilla/apps/prepare-port", req)
}
