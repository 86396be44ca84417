package backup

import (
	"context"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// restoreRecord is a line of a restore's journal. The first says that the range was empty, so a
// later run may find rows of the backup there.
type restoreRecord struct {
	ID     string
	Target []byte      // the prefix
	Areas  []area.Area `json:",omitempty"` // takes the place of Target; earlier releases lack it

	At     uint64 `json:",omitempty"` // the timestamp that is restored
	Chosen bool   `json:",omitempty"` // the caller has asked for it

	NoExpiry bool `json:",omitempty"`

	// Later records have only the following fields, and the last record counts.

	Claim uint64 `json:",omitempty"` // the id of the claim on the stores; earlier releases lack it

	// Matched has the ids of etcd keyspaces whose rows have matched the backup. They may have
	// changed since, and must not be loaded or compared again.
	Matched []uint32 `json:",omitempty"`
}

// recall reads the cluster's catalog, and finds out whether an earlier run has left rows.
func (r *restoration) recall(ctx context.Context, earlier []restoreRecord) (err error) {
	if r.catalog, err = r.cluster.ReadCatalog(ctx); err != nil || len(earlier) == 0 {
		return err
	}
	r.claimID, r.earlierAreas = earlier[len(earlier)-1].Claim, slices.Clone(earlier[0].Areas)
	claimed := earlier[0].Areas
	if claimed == nil {
		claimed = area.OfCluster(r.catalog, r.cluster.Transactional).OfV1().Clip(keyspace.PrefixRange(earlier[0].Target))
	}
	empty, err := r.cluster.AreEmpty(ctx, slices.DeleteFunc(claimed, func(a area.Area) bool {
		return a.DroppedFrom(r.catalog) || !a.V2 && a.Transactional != r.cluster.Transactional ||
			r.isUnusedEtcd(ctx, a)
	}))
	if empty || err != nil {
		return err
	}
	r.resumed, r.ID = true, earlier[0].ID
	r.unfinished = true
	r.at, r.matched = earlier[0].At, earlier[len(earlier)-1].Matched
	if m := r.moment(); r.at != 0 && !m.overlaps(r.at, r.at) || m.Last == 0 && earlier[0].Chosen {
		return problem.Because(ErrNotEmpty, "--at "+showTime(r.at)+", which continues it", "the range has keys of an unfinished restore of the time %s", showTime(r.at))
	}
	if r.NoExpiry != earlier[0].NoExpiry {
		how := "with"
		if r.NoExpiry {
			how = "without"
		}
		return problem.Because(ErrNotEmpty, "the command "+how+" --no-expiry, which continues it",
			"the range has keys of an unfinished restore %s --no-expiry", how)
	}
	return nil
}
