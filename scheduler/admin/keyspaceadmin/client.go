package keyspaceadmin

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Client calls the routes for keyspaces. Its methods return the decoded response and its JSON as
// received. A change waits a few seconds for the stores, and names those that have not confirmed it
// in Keyspace.Unconfirmed.
type Client struct{ admin *admin.Client }

// New returns a client that sends its requests through c.
func New(c *admin.Client) *Client { return &Client{c} }

// List returns all keyspaces.
func (c *Client) List(ctx context.Context) (*List, json.RawMessage, error) {
	return call[List](ctx, c, http.MethodGet, "", nil)
}

// Show returns one keyspace.
func (c *Client) Show(ctx context.Context, name string) (*Keyspace, json.RawMessage, error) {
	return call[Keyspace](ctx, c, http.MethodGet, pathOf(name), nil)
}

// Create creates a keyspace, and returns when clients can use it. The first keyspace of API V2
// permanently takes the keys that begin with "r\x00" and "x\x00" from V1 clients.
func (c *Client) Create(ctx context.Context, req CreateRequest) (*Keyspace, json.RawMessage, error) {
	req.Kind = cmp.Or(req.Kind, string(req.OnlyKind())) // the default of release 0.6.0 is both kinds
	return call[Keyspace](ctx, c, http.MethodPost, "", req)
}

// SetQuota changes the limits of a keyspace.
func (c *Client) SetQuota(ctx context.Context, name string, req QuotaRequest) (*Keyspace, json.RawMessage, error) {
	return call[Keyspace](ctx, c, http.MethodPost, pathOf(name)+"/quota", req)
}

// SetHistory changes how long a keyspace keeps old versions. Those that it gives up are deleted soon.
func (c *Client) SetHistory(ctx context.Context, name string, req HistoryRequest) (*Keyspace, json.RawMessage, error) {
	return call[Keyspace](ctx, c, http.MethodPost, pathOf(name)+"/history", req)
}

// SetDeletions decides whether a deletion of etcd's API may take several revisions.
func (c *Client) SetDeletions(ctx context.Context, name string, req DeletionsRequest) (*Keyspace, json.RawMessage, error) {
	return call[Keyspace](ctx, c, http.MethodPost, pathOf(name)+"/deletions", req)
}

// Disable makes the stores refuse the requests to a keyspace. Its data is kept.
func (c *Client) Disable(ctx context.Context, name string) (*Keyspace, json.RawMessage, error) {
	return call[Keyspace](ctx, c, http.MethodPost, pathOf(name)+"/disable", nil)
}

// Enable undoes Disable, or a Drop whose deletion has not begun.
func (c *Client) Enable(ctx context.Context, name string) (*Keyspace, json.RawMessage, error) {
	return call[Keyspace](ctx, c, http.MethodPost, pathOf(name)+"/enable", nil)
}

// Drop disables a keyspace and schedules the deletion of its data. It does not wait for that.
func (c *Client) Drop(ctx context.Context, name string, req DropRequest) (*Keyspace, json.RawMessage, error) {
	return call[Keyspace](ctx, c, http.MethodPost, pathOf(name)+"/drop", req)
}

// AcceptLoss lets a cluster that has lost every copy of its keyspaces and rights serve without them.
// Every client can then read and write all keys. In any other cluster it fails.
func (c *Client) AcceptLoss(ctx context.Context) (*List, json.RawMessage, error) {
	return call[List](ctx, c, http.MethodPost, "/accept-loss", nil)
}

func pathOf(name string) string { return "/" + url.PathEscape(name) }

func call[T any](ctx context.Context, c *Client, method, path string, body any) (*T, json.RawMessage, error) {
	result := new(T)
	raw, err := c.admin.Do(ctx, method, "/pd/api/v1/flotilla/keyspaces"+path, body, result)
	if err != nil {
		return nil, nil, err
	}
	return result, raw, nil
}
