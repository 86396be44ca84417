package backup

import (
	"context"
	"fmt"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

const keyspacesAtOnce = 16 // a change of a keyspace mostly waits for the stores

// checkAdministrator sets r.withCatalog. A client may restore a cluster without keyspaces, but not its rights.
func (r *restoration) checkAdministrator(ctx context.Context) (err error) {
	keyspaces := len(r.backup.Keyspaces) > 0
	if !r.whole() || !keyspaces && !remote.HasRights(&r.backup.Catalog) {
		return nil
	}
	r.withCatalog, err = r.cluster.IsAdministrator(ctx)
	switch {
	case r.withCatalog || err != nil:
		return err
	case !keyspaces:
		r.notef("the backup's grants and revoked certificates are left out: they need an administrator")
		return nil
	}
	return problem.Denied("an administrator's certificate, or --keyspace", "only an administrator may restore all keyspaces and their rights")
}

// noteLimits tells the user what a restore changes or leaves out, and what may stop it.
func (r *restoration) noteLimits() {
	if r.fromFuture {
		r.notef("the backup's time, %s, is in this cluster's future, so commit times go back: timestamps that applications have stored are later than new ones; back this cluster up to another URL", showTime(r.at))
	}

	k, size := r.catalog.Named(r.into()), r.progress("").TotalBytes
	switch {
	case k != nil && k.Quota.Bytes > 0 && size > k.Quota.Bytes:
		r.notef("the backup's %d bytes exceed the quota of keyspace %q; flotilla keyspace quota raises it", size, k.Name)
	case k != nil && size == 0 && !r.FromOutside && len(r.backup.Keyspaces) > 0:
		r.notef("the backup has no keys for keyspace %q; --from-keyspace or --from-outside selects others", k.Name)
	case r.into() == "" && !r.whole() && !r.FromOutside && r.backup.Catalog.Reservation == keyspace.Reserved:
		r.notef("without --keyspace, a prefix applies to the keys of V1 clients, and the keyspaces of API V2 are left out")
	}
}

// createKeyspaces creates the keyspaces that the cluster lacks, without quotas and grants, and selects their keys.
func (r *restoration) createKeyspaces(ctx context.Context) (err error) {
	if !r.withCatalog || len(r.backup.Keyspaces) == 0 {
		return nil
	}
	r.meter(Progress{Step: "creating keyspaces"})
	missing := slices.DeleteFunc(slices.Clone(r.backup.Catalog.Keyspaces), func(k keyspace.Keyspace) bool { return area.Exists(r.catalog.Named(k.Name)) })

	// Any other keyspace of API V2 would bring a DEFAULT without a kind. It has the lowest id.
	if len(missing) > 0 && missing[0].Name == keyspace.DefaultName && missing[0].Kind != "" {
		if err := r.cluster.CreateKeyspace(ctx, &missing[0], false); err != nil {
			return err
		}
		missing = missing[1:]
	}

	err = Options{Parallel: keyspacesAtOnce}.each(ctx, len(missing), func(ctx context.Context, i int) error {
		return r.cluster.CreateKeyspace(ctx, &missing[i], r.backup.Kind == kind.Raw)
	})
	if err != nil {
		return err
	}
	if r.catalog, err = r.cluster.ReadCatalog(ctx); err != nil {
		return err
	}
	for _, name := range r.backup.Keyspaces {
		if !area.Exists(r.catalog.Named(name)) {
			return droppedMeanwhile(name)
		}
	}
	return r.selectKeys()
}

func droppedMeanwhile(name string) error {
	return problem.NotMet("flotilla keyspace enable or create, and the same command again", "keyspace %q was dropped during the restore", name)
}

// finishCatalog follows the load, so that neither a quota nor a state nor another user can disturb that.
func (r *restoration) finishCatalog(ctx context.Context) error {
	now, err := r.cluster.ReadCatalog(ctx)
	if err != nil {
		return err
	}
	for _, name := range r.keyspaces() {
		if k := now.WithID(r.catalog.Named(name).ID); !area.Exists(k) || k.DropAt != 0 {
			return droppedMeanwhile(name)
		}
	}
	if !r.withCatalog {
		return nil
	}
	r.backup.Catalog.SetEtcdPorts(restoredPorts(&r.backup.Catalog, now, r.notef))
	all := r.backup.Catalog.Keyspaces
	err = Options{Parallel: keyspacesAtOnce}.each(ctx, len(all), func(ctx context.Context, i int) error {
		return r.cluster.WithAPI(ctx, func(ctx context.Context, api *admin.Client) error {
			return remote.Configure(ctx, api, now.Named(all[i].Name), &all[i])
		})
	})
	if err == nil {
		err = r.cluster.RestoreRights(ctx, &r.backup.Catalog)
	}
	if err == nil {
		err = r.noteSpared(ctx)
	}
	if err != nil {
		return fmt.Errorf("the keys are restored, but not all quotas, states and rights; the same command continues: %w", err)
	}
	r.noteUsers(now)
	for _, k := range all {
		if k.DropAt != 0 {
			r.notef("keyspace %q was waiting for its deletion; it is now disabled, and stays until it is dropped again", k.Name)
		}
	}
	return nil
}

// keyspaces returns the names of the keyspaces that are restored into.
func (r *restoration) keyspaces() []string {
	switch {
	case r.whole():
		return r.backup.Keyspaces
	case r.into() != "":
		return []string{r.into()}
	}
	return nil
}
