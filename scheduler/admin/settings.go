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

	// Default is the value of a key that is set nowhere.
	Default any `json:"default,omitempty"`

	// Configured is the value in the leader's own configuration, to which a reset returns. Source says
	// where it comes from: "default", "file", "flag", "environment variable", or "program" if one embeds
	// the scheduler. Place is the file and line, or the name of the flag or variable.
	//
	// Source is "store" or "gateway" if Configured comes from such a server's configuration, and
	// "scheduler" if another scheduler asks for a longer history than the leader.
	Configured any    `json:"configured,omitempty"`
	Source     string `json:"source,omitempty"`
	Place      string `json:"place,omitempty"`
}

// Settings returns the keys that can be changed while the cluster runs.
func (c *Client) Settings(ctx context.Context) (list []Setting, raw json.RawMessage, err error) {
	raw, err = c.Do(ctx, http.MethodGet, prefix+"flotilla/settings", nil, &list)
	return list, raw, err
}

// ConfirmSettings accepts the settings in force on a scheduler that replaces a lost one. If they
// are confirmed already, it does nothing.
func (c *Client) ConfirmSettings(ctx context.Context) (json.RawMessage, error) {
	return c.Do(ctx, http.MethodPost, prefix+"flotilla/settings/confirm", nil, nil)
}

// ChangeSettings changes all of the keys or none. A nil value returns a key to the configuration.
func (c *Client) ChangeSettings(ctx context.Context, values map[string]any) (json.RawMessage, error) {
	return c.Do(ctx, http.MethodPost, prefix+"config", values, nil)
}
