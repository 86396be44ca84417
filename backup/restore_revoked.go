package backup

import (
	"context"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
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
		if access.RevokeUser(user) && !user.Precaution {
			r.notef("backup %s shows that user %q was revoked after the restored time", e.ID, user.User)
		}
	}
	return err
}
