package backup

import (
	"context"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// Keys that permissions have protected must not become readable by every client of another cluster.
// So a restore turns permissions on before it loads a key, and a promotion before it admits clients.

const (
	orWithoutPermissions = ", or --without-permissions, which opens the keys to every client"
	permissionsStayOff   = "every client can read and write all keys until you run flotilla access enable"
)

// lacksPermissions reports whether permissions were on in the backup's cluster, and are off in this one.
func (r *restoration) lacksPermissions() bool {
	return (r.backup.Catalog.Access.Enabled || r.backup.Permissions) && !r.catalog.Access.Enabled
}

// mustEnablePermissions reports whether the restore has to turn permissions on.
func (r *restoration) mustEnablePermissions() bool {
	return r.lacksPermissions() && !r.WithoutPermissions
}

// checkPermissions rejects a restore that has to turn permissions on, and cannot.
// REQUIRES: checkAdministrator has passed.
func (r *restoration) checkPermissions(context.Context) error {
	const text = "nothing was restored, because permissions were on in the backup's cluster, and "
	switch {
	case !r.mustEnablePermissions():
		return nil
	case !r.cluster.HasTLS():
		return problem.NotMet("a cluster with TLS"+orWithoutPermissions, text+"this cluster has no TLS, which they need")
	case !r.withCatalog: // the restore brings no grants, so permissions would lock out every application
		return problem.NotMet("flotilla access grant and flotilla access enable first"+orWithoutPermissions, text+"are off in this one")
	}
	return nil
}

// protectKeys precedes the load. The grants follow it, so only administrators see a part of the keys.
func (r *restoration) protectKeys(ctx context.Context) error {
	if r.mustEnablePermissions() {
		return r.enablePermissions(ctx, r.cluster, "the backup's cluster")
	}
	if r.lacksPermissions() {
		r.notef("permissions were on in the backup's cluster, and are off in this one: %s", permissionsStayOff)
	}
	return nil
}

// protectKeys turns permissions on if the source has them, and notes that in the catalog.
func (p *promoter) protectKeys(ctx context.Context, catalog *keyspace.Catalog) error {
	if !catalog.Standby.Source.Permissions || catalog.Access.Enabled || p.o.WithoutPermissions {
		return nil
	}
	err := p.o.enablePermissions(ctx, p.cluster, "the source")
	catalog.Access.Enabled = err == nil
	return err
}

// enablePermissions turns permissions on. origin names the cluster that the keys come from.
func (o Options) enablePermissions(ctx context.Context, cluster *remote.Connection, origin string) error {
	switch err := cluster.EnablePermissions(ctx); {
	case ctx.Err() != nil:
		return ctx.Err()
	case err != nil:
		return problem.NotMet("the same command when flotilla access enable succeeds"+orWithoutPermissions,
			"%s had permissions on, and they cannot be turned on here: %v", origin, err)
	}
	o.notef("permissions are now on, as in %s", origin)
	return nil
}
