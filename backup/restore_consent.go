package backup

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/accessadmin"
)

// A restore into a new cluster takes the backup's settings and users without a question. A cluster
// with other keys has running applications, which those changes could cut off. It may also be the
// wrong cluster.

// maxNamedChanges limits the changes that an error names.
const maxNamedChanges = 10

// checkConsent fails if the restore would change more than the keys of a cluster that is in use,
// unless the caller agrees.
func (r *restoration) checkConsent(ctx context.Context) error {
	changes, err := r.settingChanges(ctx)
	if err != nil {
		return err
	}
	if r.withCatalog {
		users, err := r.userChanges(ctx)
		if err != nil {
			return err
		}
		changes = slices.Concat(changes, users, keyspaceChanges(&r.backup.Catalog, r.catalog))
	}
	if len(changes) == 0 {
		return nil
	}

	switch inUse, err := r.hasOtherKeys(ctx); {
	case err != nil || !inUse:
		return err
	case r.Confirm != nil:
		return r.Confirm(changes)
	}

	if more := len(changes) - maxNamedChanges; more > 0 {
		changes = append(changes[:maxNamedChanges], fmt.Sprintf("%d more changes", more))
	}
	return problem.NotMet("a new cluster, the restore of one keyspace, or RestoreOptions.Confirm",
		"nothing was restored, because the cluster has other keys, and the restore would also change this: %s", strings.Join(changes, "; "))
}

// hasOtherKeys reports whether the cluster has keys that no run of this restore has written.
func (r *restoration) hasOtherKeys(ctx context.Context) (bool, error) {
	own := r.taken()
	for _, a := range area.OfCluster(r.catalog, r.cluster.Transactional) {
		isSame := func(x area.Area) bool { return bytes.Equal(x.Start, a.Start) && bytes.Equal(x.End, a.End) }
		if slices.ContainsFunc(own, isSame) {
			continue
		}

		empty, err := r.cluster.AreEmpty(ctx, area.List{a})
		switch {
		case remote.ReasonOf(err) != "": // the keys are closed to this caller, so they are somebody else's
			return true, nil
		case err != nil:
			return false, err
		case !empty && !r.isUnusedEtcd(ctx, a):
			return true, nil
		}
	}
	return false, nil
}

// settingChanges describes what ApplySettings does to the values that are in force.
func (r *restoration) settingChanges(ctx context.Context) (changes []string, _ error) {
	if !r.ApplySettings || len(r.backup.Settings) == 0 {
		return nil, nil
	}
	var present []admin.Setting
	if err := r.cluster.WithAPI(ctx, func(ctx context.Context, api *admin.Client) (err error) {
		present, _, err = api.Settings(ctx)
		return err
	}); err != nil {
		return nil, fmt.Errorf("apply the backup's settings: %w", err)
	}

	for _, s := range present {
		wanted, stored := r.backup.Settings[s.Key]
		if !stored {
			continue
		}
		var value any
		_ = json.Unmarshal(wanted, &value) // the scheduler rejects what is not JSON
		from, to := clusterconfig.Text(clusterconfig.Encode(s.Value)), clusterconfig.Text(clusterconfig.Encode(value))
		if from != to {
			changes = append(changes, fmt.Sprintf("the setting %s changes from %s to %s", s.Key, from, to))
		}
	}
	return changes, nil
}

// userChanges describes what finishCatalog does to the users of the cluster. It leaves out the new
// users who only get permissions on the restored keys.
func (r *restoration) userChanges(ctx context.Context) (changes []string, _ error) {
	backup, cluster := &r.backup.Catalog, r.catalog
	addf := func(format string, args ...any) { changes = append(changes, fmt.Sprintf(format, args...)) }

	// Without TLS nobody has a certificate, so only the users that the catalog names can be affected.
	secured := r.cluster.HasTLS()
	known, err := r.knownUsers(ctx)
	if err != nil {
		return nil, err
	}

	if r.mustEnablePermissions() {
		addf("permissions are turned on")
	}
	for _, revoked := range newRevocations(backup, cluster) {
		if revoked.Precaution && known[revoked.User] {
			addf("the earlier certificates and tokens of user %q are revoked, except the one of the backup's cluster", revoked.User)
		} else if !revoked.Precaution && (secured || known[revoked.User]) {
			addf("the certificates and tokens of user %q are revoked", revoked.User)
		}
	}
	for _, serial := range backup.Access.Revoked {
		if secured && !slices.Contains(cluster.Access.Revoked, serial) {
			addf("certificate %s is revoked", serial)
		}
	}

	addGrants := func(keys string, wanted, present keyspace.Grants) {
		for _, user := range slices.Sorted(maps.Keys(wanted)) {
			if wanted[user] != present[user] && (known[user] || len(present) > 0) {
				addf("user %q gets the permission %s on %s", user, wanted[user], keys)
			}
		}
	}
	addGrants("the keys outside all keyspaces", backup.Access.Outside, cluster.Access.Outside)
	for _, k := range backup.Keyspaces {
		addGrants("keyspace "+k.Name, k.Grants, cmp.Or(cluster.Named(k.Name), new(keyspace.Keyspace)).Grants)
	}

	for _, user := range backup.Access.Hold {
		if known[user] && !slices.Contains(cluster.Access.Hold, user) {
			addf("user %q gets the permission hold", user)
		}
	}
	for _, user := range backup.Access.Backup {
		if (secured || known[user]) && !slices.Contains(cluster.Access.Backup, user) {
			addf("user %q gets the permission backup, and can read all keys", user)
		}
	}
	return changes, nil
}

// keyspaceChanges describes what finishCatalog does to the keyspaces that a cluster has already. It
// leaves out those that are still as an earlier run would have created them.
func keyspaceChanges(backup, cluster *keyspace.Catalog) (changes []string) {
	for _, k := range backup.Keyspaces {
		present := cluster.Named(k.Name)
		if present == nil || len(present.Grants) == 0 && present.Quota == (keyspace.Quota{}) && present.State != keyspace.Disabled {
			continue
		}

		if present.Quota != k.Quota {
			changes = append(changes, fmt.Sprintf("keyspace %s gets the backup's quota", k.Name))
		}
		if present.State != k.State {
			changes = append(changes, fmt.Sprintf("keyspace %s gets the backup's state, which is %s", k.Name, k.State))
		}
	}
	return changes
}

// knownUsers returns the cluster's users who have a permission or a token, or have connected recently.
func (r *restoration) knownUsers(ctx context.Context) (map[string]bool, error) {
	var access *accessadmin.Access
	if err := r.cluster.WithAPI(ctx, func(ctx context.Context, api *admin.Client) (err error) {
		access, _, err = accessadmin.New(api).Show(ctx)
		return err
	}); err != nil {
		return nil, err
	}

	known := make(map[string]bool)
	for _, g := range access.Grants {
		known[g.User] = true
	}
	for _, t := range access.Tokens {
		known[t.User] = true
	}
	for _, seen := range access.Seen {
		known[seen.User] = true
	}
	return known, nil
}

// newRevocations returns the backup's revoked users that would change a cluster. As in the scheduler,
// a precaution never replaces the cluster's own entry for that name.
func newRevocations(backup, cluster *keyspace.Catalog) (added []keyspace.RevokedUser) {
	for _, r := range backup.Access.RevokedUsers {
		if own, known := cluster.Access.RevokedUser(r.User); !known || !r.Precaution && r.Until > own.Until {
			added = append(added, r)
		}
	}
	return added
}
