package accessadmin

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/flotillakv/flotilla/scheduler/admin"
)

// The rights of a Grant.
const (
	Read  = "read"
	Write = "write" // includes Read
	Hold  = "hold"  // to set barriers and service safe points

	// Backup permits reading all keys and grants, and holding and reporting backups.
	Backup = "backup"
)

// Grant is one right of a user. Read and Write need either Keyspace or Outside. Hold and
// Backup have neither.
type Grant struct {
	User     string `json:"user"`
	Right    string `json:"right"`
	Keyspace string `json:"keyspace,omitempty"` // its name
	Outside  bool   `json:"outside,omitempty"`  // the keys outside all keyspaces
}

// Access describes the users and their rights.
type Access struct {
	// Revision grows with each change of the users or the keyspaces.
	Revision uint64 `json:"revision,omitempty"`

	Enabled bool     `json:"enabled"` // otherwise every user has every right on all keys
	Grants  []Grant  `json:"grants"`  // sorted by user
	Revoked []string `json:"revoked"` // the serial numbers of certificates, in hexadecimal

	RevokedUsers []RevokedUser `json:"revoked_users"`

	// Certificates lists those of the clients and administrators that have connected recently.
	Certificates []Certificate `json:"certificates"`

	// TokensEnabled means that the gateways accept Tokens, as long as Enabled is true too. Tokens is
	// sorted by user.
	TokensEnabled bool    `json:"tokens_enabled"`
	Tokens        []Token `json:"tokens"`

	// Seen lists the certificates of clients that have called a scheduler or a gateway recently.
	Seen []SeenCertificate `json:"seen"`

	// LockedOut lists the users in Seen who may read no keys while rights are on, and Ungranted
	// the keyspaces that no user may read then.
	LockedOut []string `json:"locked_out"`
	Ungranted []string `json:"ungranted_keyspaces"`

	// Unsecured lists the processes that lack TLS or a list of names, and Unconfirmed those that
	// have not confirmed the present rights. A process is named as in "store 4" or "scheduler a".
	Unsecured   []string `json:"unsecured"`
	Unconfirmed []string `json:"unconfirmed"`
}

// SeenCertificate is the certificate of a client, with the time of its last call.
type SeenCertificate struct {
	User   string    `json:"user"`
	Serial string    `json:"serial"`
	Time   time.Time `json:"time"`
	Token  bool      `json:"token,omitempty"` // the client has shown a token instead
}

// Request names rights and certificates that are granted or revoked together, or not at all.
type Request struct {
	Grants  []Grant  `json:"grants,omitempty"`
	Serials []string `json:"serials,omitempty"` // of certificates, in hexadecimal
	Force   bool     `json:"force,omitempty"`   // revoke them even if that cuts off stores or schedulers

	// Users are revoked with all their certificates. Grant undoes that, and reads only their names.
	Users []RevokedUser `json:"users,omitempty"`

	// Restored means that Users come from a backup, and keep their times.
	Restored bool `json:"restored,omitempty"`

	// IfRevision, unless it is 0, lets the request fail if Access.Revision has another value by now.
	IfRevision uint64 `json:"if_revision,omitempty"`
}

// Client changes the rights through one scheduler. Its methods return the decoded response and its
// JSON, as those of admin.Client do.
type Client struct{ api *admin.Client }

// New returns a client that sends its requests through api.
func New(api *admin.Client) *Client { return &Client{api} }

func (c *Client) call(ctx context.Context, method, route string, body any) (*Access, json.RawMessage, error) {
	result := new(Access)
	raw, err := c.api.Do(ctx, method, "/pd/api/v1/flotilla/access"+route, body, result)
	if err != nil {
		return nil, nil, err
	}
	return result, raw, nil
}

// Show returns the users and their rights. It needs an administrator.
func (c *Client) Show(ctx context.Context) (*Access, json.RawMessage, error) {
	return c.call(ctx, http.MethodGet, "", nil)
}

// Grant gives rights, and admits revoked certificates again. A right replaces the one that
// its user has on the same keys. Like every change of rights, it waits some seconds for all
// processes to confirm it.
func (c *Client) Grant(ctx context.Context, req Request) (*Access, json.RawMessage, error) {
	return c.call(ctx, http.MethodPost, "/grant", req)
}

// Revoke takes rights away, and revokes certificates. Right may be empty in a grant on keys:
// the user loses every right on them in any case.
func (c *Client) Revoke(ctx context.Context, req Request) (*Access, json.RawMessage, error) {
	return c.call(ctx, http.MethodPost, "/revoke", req)
}

// Enable turns rights on. It fails unless every process is known to be able to enforce them.
func (c *Client) Enable(ctx context.Context) (*Access, json.RawMessage, error) {
	return c.call(ctx, http.MethodPost, "/enable", nil)
}

// Disable turns rights off. The grants are kept, and revoked certificates stay revoked.
func (c *Client) Disable(ctx context.Context) (*Access, json.RawMessage, error) {
	return c.call(ctx, http.MethodPost, "/disable", nil)
}
