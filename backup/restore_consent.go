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
		changes = append(changes, catalogChanges(&r.backup.Catalog, r.catalog, r.ApplySettings)...)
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

// catalogChanges describes what finishCatalog does to the users of a cluster, and to the keyspaces
// that they use. It leaves out the new users who only get permissions on the restored keys.
func catalogChanges(backup, cluster *keyspace.Catalog, applySettings bool) (changes []string) {
	addf := func(format string, args ...any) { changes = append(changes, fmt.Sprintf(format, args...)) }
	known := usersOf(cluster)

	if applySettings && backup.Access.Enabled && !cluster.Access.Enabled {
		addf("permissions are turned on")
	}
	for _, r := range newRevocations(backup, cluster) {
		if !r.Precaution {
			addf("the certificates and tokens of user %q are revoked", r.User)
		} else if known[r.User] || !cluster.Access.Enabled { // without permissions, the catalog need not name a user
			addf("the earlier certificates and tokens of user %q are revoked, except the one of the backup's cluster", r.User)
		}
	}
	for _, serial := range backup.Access.Revoked {
		if !slices.Contains(cluster.Access.Revoked, serial) {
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
	for _, user := range backup.Access.Hold {
		if known[user] && !slices.Contains(cluster.Access.Hold, user) {
			addf("user %q gets the permission hold", user)
		}
	}
	for _, user := range backup.Access.Backup {
		if !slices.Contains(cluster.Access.Backup, user) {
			addf("user %q gets the permission backup, and can read all keys", user)
		}
	}

	for _, k := range backup.Keyspaces {
		present := cmp.Or(cluster.Named(k.Name), new(keyspace.Keyspace))
		addGrants("keyspace "+k.Name, k.Grants, present.Grants)

		hasUsers := len(present.Grants) > 0
		if hasUsers && present.Quota != k.Quota {
			addf("keyspace %s gets the backup's quota", k.Name)
		}
		if hasUsers && present.State == keyspace.Enabled && k.State == keyspace.Disabled {
			addf("keyspace %s is disabled", k.Name)
		}
	}
	return changes
}

// usersOf returns the users who have a permission or a token.
func usersOf(c *keyspace.Catalog) map[string]bool {
	users := slices.AppendSeq(slices.Concat(c.Access.Hold, c.Access.Backup), maps.Keys(c.Access.Outside))
	for _, k := range c.Keyspaces {
		users = slices.AppendSeq(users, maps.Keys(k.Grants))
	}
	for _, t := range c.Access.Tokens {
		users = append(users, t.User)
	}

	known := make(map[string]bool)
	for _, user := range users {
		known[user] = true
	}
	return known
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
