package remote

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// grantsAtOnce keeps a request below the scheduler's limit for a body.
const grantsAtOnce = 200

// ReasonOf returns why the catalog has not allowed a request, or "" for any other error.
func ReasonOf(err error) keyspace.Reason {
	if refused := new(client.Refused); errors.As(err, &refused) {
		if refusal := keyspace.ParseRefusal(refused.Reason); refusal != nil {
			return refusal.Reason
		}
	}
	var coded interface{ Code() string }
	if errors.As(err, &coded) && coded.Code() == errcode.PermissionDenied {
		return keyspace.Denied
	}
	return ""
}

// IsAdministrator reports whether the scheduler shows this caller the rights of all users.
func (c *Connection) IsAdministrator(ctx context.Context) (bool, error) {
	err := c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) error {
		_, _, err := accessadmin.New(api).Show(ctx)
		return err
	})
	if ReasonOf(err) == keyspace.Denied {
		return false, nil
	}
	return err == nil, err
}

// EnablePermissions turns permissions on, and fails unless every server has confirmed that.
func (c *Connection) EnablePermissions(ctx context.Context) error {
	return c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) error {
		access, _, err := accessadmin.New(api).Enable(ctx)
		if err == nil && len(access.Unconfirmed) > 0 {
			return errors.New("these servers have not confirmed the change: " + strings.Join(access.Unconfirmed, ", "))
		}
		return err
	})
}

// RestoreRights revokes the certificates first, so that none of them gains a right.
func (c *Connection) RestoreRights(ctx context.Context, catalog *keyspace.Catalog) error {
	if err := c.restoreRevokedUsers(ctx, &catalog.Access); err != nil {
		return err
	}
	for serials := range slices.Chunk(catalog.Access.Revoked, grantsAtOnce) {
		if err := c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) error {
			_, _, err := accessadmin.New(api).Revoke(ctx, accessadmin.Request{Serials: serials})
			return err
		}); err != nil {
			return err
		}
	}
	for grants := range slices.Chunk(grantsIn(catalog), grantsAtOnce) {
		if err := c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) error {
			_, _, err := accessadmin.New(api).Grant(ctx, accessadmin.Request{Grants: grants})
			return err
		}); err != nil {
			return err
		}
	}
	return nil
}

func (c *Connection) restoreRevokedUsers(ctx context.Context, access *keyspace.Access) error {
	revoked := slices.DeleteFunc(slices.Clone(access.RevokedUsers), func(r keyspace.RevokedUser) bool { return isSecret(r.User) })
	for users := range slices.Chunk(revoked, grantsAtOnce/2) { // an entry is longer than a grant
		req := accessadmin.Request{Restored: true}
		for _, r := range users {
			req.Users = append(req.Users, accessadmin.RevokedUser{
				User: r.User, Until: time.Unix(0, r.Until), Precaution: r.Precaution,
				ExceptSerial: r.ExceptSerial, ExceptCreated: time.Unix(0, r.ExceptCreated),
			})
		}

		err := c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) error {
			_, _, err := accessadmin.New(api).Revoke(ctx, req)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// HasRights reports whether a catalog has rights on, or any grant or revoked certificate.
func HasRights(c *keyspace.Catalog) bool {
	return c.Access.Enabled || len(c.Access.Revoked)+len(c.Access.RevokedUsers) > 0 || len(grantsIn(c)) > 0
}

func grantsIn(c *keyspace.Catalog) (all []accessadmin.Grant) {
	add := func(name string, grants keyspace.Grants) {
		for _, user := range slices.Sorted(maps.Keys(grants)) {
			all = append(all, accessadmin.Grant{User: user, Right: string(grants[user]), Keyspace: name, Outside: name == ""})
		}
	}
	add("", c.Access.Outside)
	for _, k := range c.Keyspaces {
		add(k.Name, k.Grants)
	}
	for _, user := range c.Access.Hold {
		all = append(all, accessadmin.Grant{User: user, Right: accessadmin.Hold})
	}
	for _, user := range c.Access.Backup {
		all = append(all, accessadmin.Grant{User: user, Right: accessadmin.Backup})
	}
	return slices.DeleteFunc(all, func(g accessadmin.Grant) bool { return isSecret(g.User) })
}

// isSecret recognizes a token's secret that an earlier release has accepted as a user's name. No such
// user exists, and the scheduler would reject the name.
func isSecret(user string) bool { return keyspace.HasSecret(user) }
