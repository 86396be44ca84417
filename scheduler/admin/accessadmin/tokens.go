package accessadmin

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// Token describes a token, with which a user calls the gateways without a certificate.
type Token struct {
	Serial   string    `json:"serial"` // in hexadecimal; it is also the second part of the secret
	User     string    `json:"user"`
	Keyspace string    `json:"keyspace,omitempty"` // of a request that names none
	Created  time.Time `json:"created"`
	Expires  time.Time `json:"expires,omitzero"`
	LastSeen time.Time `json:"last_seen,omitzero"` // zero unless a gateway has named it recently
	State    string    `json:"state"`              // "valid", "replaced" (valid until it expires), "expired" or "revoked"
}

// TokenOptions describe a new token. It needs either User or Replaces.
type TokenOptions struct {
	User        string `json:"user,omitempty"`
	Keyspace    string `json:"keyspace,omitempty"`     // of a request that names none
	LifeSeconds int64  `json:"life_seconds,omitempty"` // 0 means that it does not expire

	// Replaces is the serial number of a token whose user and keyspace the new one takes, and by
	// default its length of life. That token expires after GraceSeconds, unless it does so earlier.
	// With 0 it is revoked.
	Replaces     string `json:"replaces,omitempty"`
	GraceSeconds int64  `json:"grace_seconds,omitempty"`
}

// AddTokenRequest is the body that AddToken sends. The secret itself never reaches the scheduler.
type AddTokenRequest struct {
	TokenOptions
	Serial string `json:"serial"`
	Hash   string `json:"hash"` // the secret's SHA-256, in hexadecimal
}

// RevokeTokenRequest is the body that RevokeToken sends.
type RevokeTokenRequest struct {
	Serial string `json:"serial"`
}

// NewToken is a token with its secret, which the cluster cannot show again.
type NewToken struct {
	Token
	Secret string `json:"token"`
}

// CheckTokens returns nil if the cluster accepts tokens, and otherwise says what is missing.
func (a *Access) CheckTokens() error {
	return (&keyspace.Access{Enabled: a.Enabled, TokensEnabled: a.TokensEnabled}).CheckTokens()
}

// EnableTokens lets the gateways accept callers without a certificate, which they do within about a
// second. It needs permissions to be on.
func (c *Client) EnableTokens(ctx context.Context) (*Access, json.RawMessage, error) {
	return c.call(ctx, http.MethodPost, "/tokens/enable", nil)
}

// DisableTokens makes the gateways demand certificates again. The tokens are kept.
func (c *Client) DisableTokens(ctx context.Context) (*Access, json.RawMessage, error) {
	return c.call(ctx, http.MethodPost, "/tokens/disable", nil)
}

// AddToken creates a token. It fails unless tokens are enabled.
func (c *Client) AddToken(ctx context.Context, o TokenOptions) (*NewToken, *Access, error) {
	secret, serial, hash := keyspace.NewSecret(rand.Read)
	a, _, err := c.call(ctx, http.MethodPost, "/tokens/add", AddTokenRequest{o, serial, hash})
	if err != nil {
		return nil, nil, err
	}

	i := slices.IndexFunc(a.Tokens, func(t Token) bool { return t.Serial == serial })
	if i < 0 {
		return nil, nil, errcode.New(errcode.FailedPrecondition, "another command has revoked the new token: see flotilla events")
	}
	return &NewToken{a.Tokens[i], secret}, a, nil
}

// RevokeToken ends a token, and the streams that were opened with it. That cannot be undone.
func (c *Client) RevokeToken(ctx context.Context, serial string) (*Access, json.RawMessage, error) {
	return c.call(ctx, http.MethodPost, "/tokens/revoke", RevokeTokenRequest{serial})
}
