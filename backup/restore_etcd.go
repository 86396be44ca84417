package backup

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

// An etcd keyspace is restored in four steps, during which gateways may run:
//
//  1. It is created without rows, so that no client sees it empty at revision 1. If it exists and
//     is unused, its rows are deleted, so gateways stop serving it. In both cases it gets a
//     placeholder, so that nobody can initialize it. The backup's own row replaces that.
//  2. The backup's rows are loaded, and the root row last. Without that row, not even
//     flotilla keyspace restart-history can open an incomplete copy. The folded entries of the journal
//     are usually left out (restore_repair.go).
//  3. The rows are compared with the backup, and the journal records that they have matched.
//  4. The restore gives up its claim on it, and applies NoExpiry to its leases. Its history is then
//     restarted, upon which gateways serve it, and change its rows.

const newEtcdAdvice = "--keyspace with a new name, or drop the keyspace first: the restore creates it"

// planEtcd sets r.newEtcd. The keyspace is created only after all checks.
func (r *restoration) planEtcd(name string) error {
	if keyspace.CheckName(name) != nil || name == keyspace.DefaultName {
		return problem.Invalid("--keyspace with another name", "an etcd keyspace cannot be named %.80q", name)
	}

	r.newEtcd = &keyspace.Keyspace{
		Name: name, Kind: kind.Transactional, Config: map[string]string{keyspace.ConfigAPI: keyspace.APIEtcd},
	}
	return r.checkEtcd(true, r.newEtcd)
}

// createEtcd creates r.newEtcd, and selects its keys.
func (r *restoration) createEtcd(ctx context.Context) (err error) {
	name := r.newEtcd.Name
	r.meter(Progress{Step: "creating keyspaces"})
	if err := r.cluster.CreateKeyspace(ctx, r.newEtcd, false); err != nil {
		return err
	}
	r.notef("created keyspace %q without grants or a quota; "+
		"flotilla access grant and flotilla keyspace quota set them", name)

	if r.catalog, err = r.cluster.ReadCatalog(ctx); err != nil {
		return err
	}
	if !area.Exists(r.catalog.Named(name)) {
		return droppedMeanwhile(name)
	}

	r.cluster.Transactional = true // the creation has decided that
	return r.selectKeys()
}

// checkEtcd rejects a restore that would mix the format of etcd's API with plain keys, or take only
// some of its rows.
func (r *restoration) checkEtcd(fromEtcd bool, into *keyspace.Keyspace) error {
	switch m := r.prefixes(); {
	case fromEtcd && !into.Etcd():
		return problem.Because(ErrWrongKind, newEtcdAdvice,
			"the backup's keyspace is for etcd's API, and the cluster's keyspace %q is not", into.Name)
	case !fromEtcd && into.Etcd():
		return problem.Because(ErrWrongKind, "a keyspace that was created without --etcd",
			"the cluster's keyspace %q is for etcd's API, and the backup's keys are not", into.Name)
	case fromEtcd && len(m.from)+len(m.to) > 0:
		return problem.Invalid("no --prefix or --to-prefix; etcdctl make-mirror can then copy a prefix of the result",
			"the backup's keyspace is for etcd's API, and can only be restored whole")
	}
	return nil
}

// etcdAreas returns the cluster's etcd keyspaces that are restored into.
func (r *restoration) etcdAreas() (all []area.Area) {
	for _, s := range r.sections {
		if s.etcd {
			all = append(all, s.areas...)
		}
	}
	return all
}

// hasMatched reports whether an earlier run has completed step 3 for the keyspace of a part.
func (r *restoration) hasMatched(part int) bool {
	t := r.targets[part]
	return t.etcd && slices.Contains(r.matched, t.areas[0].ID)
}

func (r *restoration) requireUnused(ctx context.Context, name string) error {
	return explainUsed(name, r.cluster.InKeyspace(name, func(c *client.Client) error {
		return etcdstore.CheckUnused(ctx, c)
	}))
}

// isUnusedEtcd reports whether an area is known to be a keyspace that vacateEtcd would accept.
func (r *restoration) isUnusedEtcd(ctx context.Context, a area.Area) bool {
	k := r.catalog.WithID(a.ID)
	return a.V2 && k != nil && k.Etcd() && r.requireUnused(ctx, k.Name) == nil
}

// isPlaceholder reports whether a row, with the backup's prefix, is the placeholder of step 1. It is
// neither loaded nor compared. A backup has one if it was made during a restore.
func (s *section) isPlaceholder(row bulk.Row) bool {
	return s.etcd && etcdstore.IsPlaceholder(row.Key[len(s.from):], row.Value)
}

// awaitCompression keeps compressed rows out of a cluster that may still have, or return to, a release
// that cannot read them. The scheduler allows such rows soon after the first etcd keyspace is created.
func (r *restoration) awaitCompression(ctx context.Context) error {
	const patience, interval = 10 * time.Second, 100 * time.Millisecond
	if !r.backup.CompressedEtcd || len(r.etcdAreas()) == 0 {
		return nil
	}

	for range patience / interval {
		if c, err := r.cluster.ReadCatalog(ctx); err != nil || c.CompressedEtcd {
			return err
		}
		if err := env.Real().Sleep(ctx, interval); err != nil {
			return err
		}
	}
	return problem.NotMet("this release on every server and backup job, a backup by each job, an enabled keyspace, and the same command again",
		"the backup has compressed values of etcd's API, which this cluster does not allow yet")
}

// vacateEtcd completes step 1. A continued restore needs it too, because a keyspace may have been
// dropped since the earlier run.
func (r *restoration) vacateEtcd(ctx context.Context) error {
	for _, a := range r.etcdAreas() {
		if r.begunEtcd[a.ID] {
			continue
		}

		err := r.cluster.InKeyspace(a.Keyspace, func(c *client.Client) error {
			return r.claim.Do(ctx, func(ctx context.Context) error { return etcdstore.Vacate(ctx, c) })
		})
		if err != nil {
			return explainUsed(a.Keyspace, err)
		}
	}
	return nil
}

func explainUsed(name string, err error) error {
	if !etcdstore.IsUsed(err) {
		return err
	}
	return problem.Because(ErrNotEmpty,
		newEtcdAdvice+"; an unfinished restore continues only with its own arguments and --state-dir",
		"keyspace %q has been written to, and nothing was restored", name)
}

// etcdRoots holds the root rows until all others are written.
type etcdRoots struct {
	mu      sync.Mutex
	batches []batch
}

// withhold takes the root row out of a batch, if that has one.
func (e *etcdRoots) withhold(b *batch) {
	s := b.section
	if !s.etcd {
		return
	}
	i := slices.IndexFunc(b.rows, func(row bulk.Row) bool { return etcdstore.IsRoot(row.Key[len(s.to):]) })
	if i < 0 {
		return
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	e.batches = append(e.batches, batch{section: s, rows: []bulk.Row{b.rows[i]}, keyspace: b.keyspace})
	b.rows = slices.Delete(b.rows, i, i+1)
}

// restartHistories returns the new revisions. REQUIRES: all rows have matched the backup.
func (r *restoration) restartHistories(ctx context.Context, j *bulk.Journal[restoreRecord]) (map[string]int64, error) {
	areas := r.etcdAreas()
	if len(areas) == 0 {
		return nil, nil
	}

	r.matched = nil
	for _, a := range areas {
		r.matched = append(r.matched, a.ID)
	}
	if err := j.Append(restoreRecord{Claim: r.claimID, Matched: r.matched}); err != nil {
		return nil, err
	}
	if err := r.renewClaim(ctx); err != nil {
		return nil, err
	}

	revisions := make(map[string]int64)
	for _, a := range areas {
		r.meter(Progress{Step: "restarting histories"})
		switch revision, err := r.restartHistory(ctx, a.Keyspace); {
		case err != nil:
			return nil, fmt.Errorf("restart the history of keyspace %q; the same command continues: %w", a.Keyspace, err)
		case revision != 0:
			revisions[a.Keyspace] = revision
		case r.whole():
			r.notef("gateways will not serve keyspace %q, because it was being created, loaded or deleted at that time; "+
				"drop it, and restore it from another time", a.Keyspace)
		default:
			return nil, problem.NotMet("another --keyspace, and another --at or --id",
				"gateways cannot serve keyspace %q, because it was being created or loaded at that time", a.Keyspace)
		}
	}
	return revisions, nil
}

// restartHistory returns 0 if the backup has only a part of the keyspace.
func (r *restoration) restartHistory(ctx context.Context, name string) (revision int64, err error) {
	if slices.ContainsFunc(r.missing, func(m Missing) bool { return m.Keyspace == name }) {
		return 0, nil
	}

	err = r.cluster.InKeyspace(name, func(c *client.Client) (err error) {
		return r.claim.Do(ctx, func(ctx context.Context) error {
			if err := r.repairEtcd(ctx, c, name); err != nil {
				return err
			}
			if r.NoExpiry {
				if err := etcdstore.DetachLeases(ctx, c); err != nil {
					return err
				}
			}
			revision, err = etcdstore.Restart(ctx, c)
			return err
		})
	})
	if etcdstore.IsIncomplete(err) {
		return 0, nil
	}
	return revision, err
}
