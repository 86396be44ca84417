package admin

import (
	"context"
	"encoding/json"
	"net/http"
)

// Setting is a key that can be changed while the cluster runs.
type Setting struct {
	Key     string `json:"key"`
	Value   any    `json:"value"`
	Changed bool   `json:"changed"` // a stored value overrides the members' configuration
}

// Settings returns the keys that can be changed while the cluster runs.
func (c *Client) Settings(ctx context.Context) (list []Setting, raw json.RawMessage, err error) {
	raw, err = c.Do(ctx, http.MethodGet, prefix+"flotilla/settings", nil, &list)
	return list, raw, err
}

// ChangeSettings changes all of the keys or none. A nil value returns a key to the configuration.
func (c *Client) ChangeSettings(ctx context.Context, values map[string]any) (json.RawMessage, error) {
	return c.Do(ctx, http.MethodPost, prefix+"config", values, nil)
}
