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
		if user.ExceptSerial == "" {
			continue
		}
		for _, grant := range limitGrants(&r.backup.Catalog, catalog, user.User) {
			r.notef("user %q has a new holder or key, and does not get back what it had lost by then: %s", user.User, grant)
		}
	}
	return err
}

// limitGrants takes from a user the grants that it lacks in a later catalog, and describes them.
func limitGrants(c, later *keyspace.Catalog, user string) (taken []string) {
	limit := func(keys string, grants, allowed keyspace.Grants) {
		switch {
		case grants[user] != "" && allowed[user] == "":
			taken = append(taken, string(grants[user])+" on "+keys)
			delete(grants, user)
		case grants[user] == keyspace.Write && allowed[user] == keyspace.Read:
			taken = append(taken, "write on "+keys)
			grants[user] = keyspace.Read
		}
	}
	limit("the keys outside keyspaces", c.Access.Outside, later.Access.Outside)
	for _, k := range c.Keyspaces {
		limit("keyspace "+k.Name, k.Grants, cmp.Or(later.WithID(k.ID), new(keyspace.Keyspace)).Grants)
	}

	limitList := func(permission string, users *[]string, allowed []string) {
		if i := slices.Index(*users, user); i >= 0 && !slices.Contains(allowed, user) {
			*users, taken = slices.Delete(*users, i, i+1), append(taken, permission)
		}
	}
	limitList("hold", &c.Access.Hold, later.Access.Hold)
	limitList("backup", &c.Access.Backup, later.Access.Backup)
	return taken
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
