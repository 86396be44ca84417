package backup

import (
	"context"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/feature"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// checkRelease rejects a cluster that would accept only a part of the restore, because one of its
// servers is not upgraded yet.
func (r *restoration) checkRelease(ctx context.Context) error {
	const advice = "an upgrade of every store and scheduler, or "

	if needed := keyspace.FeatureOf(&r.backup.Catalog); r.withCatalog && needed != feature.Keyspaces {
		what := "keyspaces with a kind"
		switch needed {
		case feature.RevokedUsers:
			what = "revoked users"
		case feature.BackupPermission:
			what = "the permission to back up"
		}

		switch older, err := r.cluster.ServerWithout(ctx, needed); {
		case err != nil:
			return err
		case older != "":
			return problem.NotMet(advice+"--keyspace for each keyspace",
				"backup %s has %s, which the release of %s lacks; nothing was restored", r.backup.ID, what, older)
		}
	}

	if !r.backup.Deadlines || r.NoExpiry {
		return nil
	}
	older, err := r.cluster.ServerWithout(ctx, feature.Deadlines)
	if err != nil || older == "" {
		return err
	}
	if needed, err := r.writesDeadlines(ctx); !needed {
		return err
	}
	return problem.NotMet(advice+"--no-expiry to keep these keys permanently",
		"backup %s has keys with deadlines, which the release of %s lacks; nothing was restored", r.backup.ID, older)
}

// writesDeadlines reads the selected rows up to the first whose deadline has not passed.
func (r *restoration) writesDeadlines(ctx context.Context) (bool, error) {
	for _, i := range r.backup.partsIn(r.selected...) {
		for row, err := range r.backup.load(ctx, i) {
			if err != nil {
				return false, err
			}
			if _, selected := r.selected.Find(row.Key); selected && row.Deadline != 0 && !r.expired(row) {
				return true, nil
			}
		}
	}
	return false, nil
}
