package setup

import (
	"context"
	"crypto/x509"
	"slices"

	"github.com/flotillakv/flotilla/cmd/flotilla/internal/command"
	"github.com/flotillakv/flotilla/internal/certinfo"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// A new application must not give its permission to an earlier certificate of its name, so flotilla app
// add revokes those certificates before the grant. Both steps apply only to the revision of the users
// that the command has examined. Of two commands for one name, only one can then succeed with a revocation.

// claimAndGrant makes those two changes, and examines the name again whenever the users have changed.
func (a *appAdd) claimAndGrant(ctx context.Context, api *accessadmin.Client, list *keyspaceadmin.List) error {
	var rejection error
	var examined uint64 // the revision for which the rejected request was sent
	for {
		access, mustClaim, err := a.examineName(ctx, api, list)
		switch {
		case err != nil:
			return err
		case rejection != nil && access.Revision == examined: // so the rejection has another cause
			return rejection
		case mustClaim:
			err = a.claimName(ctx, api, access.Revision)
		default:
			if err := a.checkFolder(access); err != nil {
				return err
			}
			if err = a.grant(ctx, api, access.Revision); err == nil {
				return nil
			}
		}

		if err != nil && command.ExitCode(err) != command.ExitPrecondition {
			return err
		}
		rejection, examined = err, access.Revision
	}
}

// examineName rejects a name whose revocation would stop somebody. It reports whether the earlier
// certificates of the name must still be revoked.
func (a *appAdd) examineName(
	ctx context.Context, api *accessadmin.Client, list *keyspaceadmin.List,
) (_ *accessadmin.Access, mustClaim bool, _ error) {
	access, _, err := api.Show(ctx)
	if err != nil {
		return nil, false, err
	}

	user := a.result.User
	var held string // the user's permission on this keyspace
	var hasOthers bool
	for _, g := range access.Grants {
		switch {
		case g.User != user || isDropped(findKeyspace(list, g.Keyspace)):
		case g.Keyspace == a.result.Keyspace:
			held = g.Right
		case g.Right != accessadmin.Hold: // that alone reads no key
			hasOthers = true
		}
	}

	if held == accessadmin.Read && a.result.Right != held {
		a.result.Right = held
		a.con.Notef("user %s stays read-only; flotilla access grant changes that", user)
	}

	hasToken := slices.ContainsFunc(access.Tokens, func(t accessadmin.Token) bool { return t.User == user && t.State != "expired" })
	switch {
	case !a.hasFolder() || a.claimed:
		return access, false, nil
	case isRevoked(access, user):
	case held != "":
		return access, false, nil
	case isAdministrator(access, user):
		err = notMet("an administrator has the name %s, and would be revoked: choose another", user)
	case hasOthers:
		err = notMet("user %s exists, and has other keys: choose another name, give it a further keyspace with "+
			"flotilla access grant, or revoke its certificates with flotilla app remove", user)
	case hasToken:
		err = notMet("user %s has a token, which would be revoked: choose another name, give that user a keyspace with "+
			"flotilla keyspace create and flotilla access grant, or end the token with flotilla access token revoke %[1]s", user)
	}
	return access, true, err
}

// claimName revokes all certificates of the name but the new one.
func (a *appAdd) claimName(ctx context.Context, api *accessadmin.Client, revision uint64) error {
	certificate, err := a.dir.authority().Certificate(a.result.User)
	if err != nil {
		return err
	}
	others, err := accessadmin.AllExcept(certificate)
	if err != nil {
		return err
	}

	others.Precaution = true
	_, _, err = api.Revoke(ctx, accessadmin.Request{Users: []accessadmin.RevokedUser{others}, IfRevision: revision})
	if err != nil {
		return err
	}

	a.claimed = true
	return nil
}

// checkFolder fails if the new folder is revoked already.
func (a *appAdd) checkFolder(access *accessadmin.Access) error {
	if !a.hasFolder() {
		return nil
	}
	certificate, err := a.dir.authority().Certificate(a.result.User)
	if err == nil && revokes(access, certificate) {
		return notMet("another command has just given the name %s to its own folder, or this machine's clock is behind: "+
			"see flotilla app show %[1]s", a.result.User)
	}
	return err
}

// grant applies to any revision if revision is 0.
func (a *appAdd) grant(ctx context.Context, api *accessadmin.Client, revision uint64) error {
	grant := a.result.Grant
	access, _, err := api.Grant(ctx, accessadmin.Request{Grants: []accessadmin.Grant{grant}, IfRevision: revision})
	if err != nil {
		return err
	}

	if slices.ContainsFunc(access.Grants, func(g accessadmin.Grant) bool { return g.User == grant.User && g != grant }) {
		a.con.Notef("user %s also has earlier permissions, which flotilla access show lists", grant.User)
	}
	if !a.usesTLS() {
		a.con.Notef("the cluster has no TLS, so the application needs no folder, and every client can read and write all keys")
	} else if !access.Enabled {
		a.con.Notef("permissions are off, so every user can read and write all keys until you run flotilla access enable")
	}
	a.noteUnconfirmed(access, "grant")
	return nil
}

// isAdministrator knows only the administrators who have connected recently.
func isAdministrator(access *accessadmin.Access, user string) bool {
	return slices.ContainsFunc(access.Certificates, func(c accessadmin.Certificate) bool {
		return c.User == user && c.Administrator && !c.Revoked
	})
}

// revokes reports whether a cluster rejects a certificate, by its serial number or by its user.
func revokes(access *accessadmin.Access, certificate *x509.Certificate) bool {
	info := certinfo.Of(certificate)
	who := keyspace.Caller{
		Serial:      certificate.SerialNumber.Text(16),
		Certificate: certinfo.Info{Holder: info.Holder, Created: info.Created},
	}

	return slices.Contains(access.Revoked, who.Serial) || slices.ContainsFunc(access.RevokedUsers, func(r accessadmin.RevokedUser) bool {
		stored := keyspace.RevokedUser{User: r.User, Until: r.Until.UnixNano(), ExceptSerial: r.ExceptSerial}
		if !r.ExceptCreated.IsZero() {
			stored.ExceptCreated = r.ExceptCreated.UnixNano()
		}
		return stored.Covers(who)
	})
}
