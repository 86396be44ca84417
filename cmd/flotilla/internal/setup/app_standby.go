package setup

import (
	"context"
	"slices"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/admin/keyspaceadmin"
)

// clusterRole says whether a cluster serves applications. The zero value is a cluster that does.
type clusterRole struct{ admin.Standby }

func readRole(ctx context.Context, api *admin.Client) (clusterRole, error) {
	s, _, err := api.Standby(ctx)
	if err != nil {
		return clusterRole{}, err
	}
	return clusterRole{*s}, nil
}

func (r clusterRole) serves() bool { return r.Role == "" || r.Role == admin.RoleServing }

// follows reports whether the cluster gets its applications from another one.
func (r clusterRole) follows() bool {
	return r.Role == admin.RoleStandby || r.Role == admin.RolePromoting
}

// noteRole explains why the cluster rejects the credentials that a command has written.
func (a *appCommand) noteRole(r clusterRole) {
	switch {
	case r.follows() && r.Reached.Timestamp == 0:
		a.con.Notef("this standby is still loading a backup, and may lack applications: run the command again when flotilla status shows its lag")
	case r.follows():
		a.con.Notef("this cluster is a standby, so applications can neither read nor write here until its promotion")
	case !r.serves():
		a.con.Notef("this cluster is demoted, so applications can neither read nor write here")
	}
}

// checkServing fails before the first change of flotilla app add.
func (a *appAdd) checkServing(ctx context.Context, api *admin.Client) error {
	switch r, err := readRole(ctx, api); {
	case err != nil:
		return err
	case r.follows():
		return notMet("this cluster is a standby, which copies the applications of its source: " +
			"add the application there, and then run flotilla app folders here, unless the sites are paired")
	case !r.serves():
		return notMet("this cluster is demoted: add the application to the cluster that has taken its place, " +
			"or run flotilla standby resume first")
	}
	return nil
}

// checkNoPairedStandby fails before flotilla app rekey revokes, at one site only, the folder that the
// application uses.
func (a *appRekey) checkNoPairedStandby() error {
	if a.dir.has(pairFolder) && !a.role.serves() {
		return notMet("this cluster does not serve, and is paired: run the command at the site that serves, whose new folder " +
			"works at both; to lock the application out here only, run flotilla access revoke --user")
	}
	return nil
}

// adviseRekey says what to do about an application whose folder in this directory is revoked.
func (c cluster) adviseRekey(name string, r clusterRole) string {
	switch {
	case c.has(pairFolder):
		return "the folder from the site that has replaced its key works at both; where applications are served, " +
			"flotilla app rekey " + name + " writes another"
	case r.follows():
		return "flotilla app rekey " + name + " writes a new one for this cluster, and changes nothing at the source"
	}
	return "flotilla app rekey " + name + " replaces it"
}

// checkNoStandby fails before flotilla app remove revokes an application that it could not remove.
func (a *appRemove) checkNoStandby(ctx context.Context, api *admin.Client) error {
	r, err := readRole(ctx, api)
	if err == nil && r.follows() {
		return notMet("this cluster is a standby, which copies the applications of its source: " +
			"remove the application there, which also revokes it here")
	}
	return err
}

// checkNotFollower protects the follower, which a revocation of its name would stop. The name is
// free in other clusters, whose applications may have had it for longer.
func (a *appCommand) checkNotFollower(name string) error {
	if name != standbyUser || a.directory() == "" {
		return nil
	}

	c, err := a.readCluster()
	if err == nil && standbyJob.hostAmong(c.hosts) != "" {
		return usage("the cluster's follower has the name %s, which no application can have as well", name)
	}
	return err
}

// whyNoChanges returns why flotilla app ensure must leave a cluster alone, or "". A keyspace would
// keep a new cluster from becoming a standby.
func whyNoChanges(ctx context.Context, api *admin.Client, hasFollower bool) (string, error) {
	// The keyspaces come first, so that copies of the source's are never taken for the cluster's own.
	list, _, err := keyspaceadmin.New(api).List(ctx)
	if err != nil {
		return "", err
	}
	hasKeyspaces := slices.ContainsFunc(list.Keyspaces, func(k keyspaceadmin.Keyspace) bool { return k.ID != keyspace.DefaultID })

	switch r, err := readRole(ctx, api); {
	case err != nil:
		return "", err
	case r.follows():
		return "the cluster is a standby, and copies the applications of its source", nil
	case !r.serves():
		return "the cluster is demoted", nil
	case hasFollower && r.Since.IsZero() && !hasKeyspaces:
		return "the cluster has a follower and no keyspace, and so is about to become a standby", nil
	}
	return "", nil
}
