package backup

import (
	"cmp"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// addRevocations adds the revoked certificates of the cluster's newest backup to the catalog that
// is restored. A restore often goes back to before an attack, and so to before the revocation.
//
// A newer backup that cannot be read causes only a warning: it may be why an older one was chosen.
func (r *restoration) addRevocations(ctx context.Context, b bucket.Bucket) error {
	if !r.whole() {
		return nil
	}

	for _, e := range newestFirst(r.entries) {
		isPartial := e.Keyspace != "" || len(e.Prefix) > 0
		if e.State == Incomplete || e.hasManifest() && (isPartial || e.ClusterID != r.backup.ClusterID) {
			continue
		}
		if e.end() <= r.at && !e.mayEndLater() {
			continue
		}

		err := r.addRevocationsOf(ctx, folder{b, e.ID}, e)
		if err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		r.notef("certificates that were revoked after the restored time may be admitted again, because backup %s cannot be read: %v; check flotilla access show", e.ID, err)
	}
	return nil
}

// addRevocationsOf adds what it can read of one backup. It fails unless that is the backup's end.
func (r *restoration) addRevocationsOf(ctx context.Context, d folder, e Entry) error {
	if !e.hasManifest() {
		return e.Err
	}
	m, err := d.manifest(ctx)
	if err != nil {
		return err
	}
	full, err := d.open(ctx, m, r.identities)
	if err != nil {
		return err
	}

	catalog, err := d.chain(m, full.identities).LatestCatalog(ctx, e.survey, &full.Catalog)
	r.addLaterPorts(catalog)

	access := &r.backup.Catalog.Access
	all := slices.Concat(access.Revoked, catalog.Access.Revoked)
	slices.Sort(all)
	all = slices.Compact(all)
	if added := len(all) - len(access.Revoked); added > 0 {
		r.notef("backup %s has certificates that were revoked after the restored time: %d", e.ID, added)
	}
	access.Revoked = all

	for _, user := range catalog.Access.RevokedUsers {
		if !access.RevokeUser(user) {
			continue
		}
		if !user.Precaution {
			r.notef("backup %s shows that user %q was revoked after the restored time", e.ID, user.User)
		}
		if user.ExceptSerial != "" && limitGrants(&r.backup.Catalog, catalog, user.User) {
			r.notef("the name %q has a new holder, who does not get the grants that it had lost; see flotilla access show", user.User)
		}
	}
	return err
}

// limitGrants takes from a user what it lacks in a later catalog, and reports whether there was any.
func limitGrants(c, later *keyspace.Catalog, user string) (limited bool) {
	limit := func(grants, allowed keyspace.Grants) {
		switch {
		case grants[user] != "" && allowed[user] == "":
			delete(grants, user)
			limited = true
		case grants[user] == keyspace.Write && allowed[user] == keyspace.Read:
			grants[user], limited = keyspace.Read, true
		}
	}
	limit(c.Access.Outside, later.Access.Outside)
	for _, k := range c.Keyspaces {
		limit(k.Grants, cmp.Or(later.WithID(k.ID), new(keyspace.Keyspace)).Grants)
	}

	limitList := func(users *[]string, allowed []string) {
		if i := slices.Index(*users, user); i >= 0 && !slices.Contains(allowed, user) {
			*users, limited = slices.Delete(*users, i, i+1), true
		}
	}
	limitList(&c.Access.Hold, later.Access.Hold)
	limitList(&c.Access.Backup, later.Access.Backup)
	return limited
}

// noteSpared warns if the scheduler has exempted the restoring administrator from a revocation.
func (r *restoration) noteSpared(ctx context.Context) error {
	if len(r.backup.Catalog.Access.RevokedUsers) == 0 {
		return nil
	}
	now, err := r.cluster.ReadCatalog(ctx)
	if err != nil {
		return err
	}

	for _, sent := range r.backup.Catalog.Access.RevokedUsers {
		if stored, _ := now.Access.RevokedUser(sent.User); stored.Until == sent.Until && stored.ExceptSerial != sent.ExceptSerial {
			r.notef("warning: the backup revokes user %q, but your certificate stays valid in place of any exception, so that an "+
				"administrator remains; if its key was stolen, add another administrator, and revoke this user again", sent.User)
		}
	}
	return nil
}
