package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/internal/bulk"
	"github.com/flotillakv/flotilla/internal/journal"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/kind"
)

// RestoreOptions configure Restore. The zero value restores the newest backup as it was taken.
type RestoreOptions struct {
	Options

	// ID selects a backup, and may be [Latest]. If it is empty, the newest is restored, unless the URL
	// has backups of several clusters or prefixes.
	ID string

	// Identities are secret keys of age, for an encrypted backup.
	Identities []string

	// Prefix selects some of the backup's keys. It must begin with the backup's own prefix, which is
	// the default.
	Prefix []byte

	// ToPrefix takes the place of that prefix in every key, unless it is nil. It may be empty.
	ToPrefix []byte

	// ApplySettings stores the backup's settings in the cluster before any key is written. Only an
	// administrator may do that.
	ApplySettings bool
}

// Restored is the result of Restore.
type Restored struct {
	Backup      Info
	Keys, Bytes uint64 // that the range has now; the bytes are those of the backup's keys and values
	Expired     uint64 // keys that are left out, because their time has passed
}

// claim is the only record of a restore's journal. It says that the range was empty, so a later run
// may find rows of the backup there.
type claim struct {
	ID     string
	Target []byte // the prefix
}

// restoration is one run of Restore.
type restoration struct {
	RestoreOptions
	cluster *connection
	backup  *reader
	move    move
	parts   []int           // those that have selected keys
	loaded  map[int]summary // the parts that an earlier run has completed
	resumed bool

	skew time.Duration // of the cluster's clock against this machine's
}

// Restore loads a backup from a URL into an empty range of a cluster, or continues a restore that was
// interrupted. Nobody else may write to the range until it returns. It splits the range first, and
// compares the cluster's rows with the backup at the end.
//
// The errors [ErrNotFound], [ErrWrongKey], [ErrWrongKind] and [ErrNotEmpty] come before anything is
// written. Restored transactional keys have new commit times, and no older versions.
func Restore(ctx context.Context, cluster Cluster, url string, o RestoreOptions) (_ Restored, err error) {
	r := &restoration{RestoreOptions: o}
	b, err := bucket.Open(ctx, url)
	if err != nil {
		return Restored{}, err
	}
	if r.cluster, err = cluster.connect(ctx); err != nil {
		return Restored{}, err
	}
	defer r.cluster.close()
	j, earlier, err := journal.Open[claim](o.StateDir, "restore", r.cluster.Scheduler.ClusterID(), b.String(), o.ID, fmt.Sprintf("%x", o.Prefix), o.ToPrefix)
	if err != nil {
		return Restored{}, err
	}
	defer j.Close()
	if len(earlier) > 0 {
		empty, err := r.isEmpty(ctx, earlier[0].Target, bulk.PrefixEnd(earlier[0].Target))
		if err != nil {
			return Restored{}, err
		}
		if !empty {
			r.resumed, r.ID = true, earlier[0].ID
		}
	}
	if err := r.prepare(ctx, b); err != nil {
		return Restored{}, err
	}
	if !r.resumed {
		if err := r.begin(ctx, j); err != nil {
			return Restored{}, err
		}
	}
	if err := r.load(ctx); err != nil {
		o.notef("the range may be loaded in part; the same command continues the restore")
		return Restored{}, err
	}
	result, err := r.check(ctx)
	if err != nil {
		return Restored{}, err
	}
	return result, j.Reset()
}

// prepare opens the backup, and rejects what cannot succeed. It writes no keys.
func (r *restoration) prepare(ctx context.Context, b bucket.Bucket) error {
	if err := r.open(ctx, b); err != nil {
		return err
	}
	if err := r.selectKeys(ctx); err != nil {
		return err
	}
	if err := r.checkCluster(ctx); err != nil {
		return err
	}
	if err := r.checkRange(ctx); err != nil {
		return err
	}
	if !r.ApplySettings || len(r.backup.Settings) == 0 {
		return nil
	}
	if err := r.cluster.applySettings(ctx, r.backup.Settings); err != nil {
		return fmt.Errorf("apply the backup's settings: %w", err)
	}
	return nil
}

func (r *restoration) open(ctx context.Context, b bucket.Bucket) error {
	identities, err := parseIdentities(r.Identities)
	if err != nil {
		return err
	}
	entries, err := list(ctx, b)
	if err != nil {
		return err
	}
	e, err := r.choose(b, entries)
	if r.resumed && errors.Is(err, ErrNotFound) {
		return because(ErrNotFound, elsewhere, "an unfinished restore has loaded a part of backup %s, which %s no longer has", r.ID, b)
	}
	if err != nil {
		return err
	}
	if e.Err != nil {
		return e.Err
	}
	d := folder{b, e.ID}
	m, err := d.manifest(ctx)
	if err == nil {
		r.backup, err = d.open(ctx, m, identities)
	}
	return err
}

func (r *restoration) choose(b bucket.Bucket, entries []Entry) (Entry, error) {
	if r.ID != "" {
		return find(b, entries, r.ID)
	}
	newest, err := find(b, entries, Latest)
	if err != nil || newest.Err != nil {
		return newest, err
	}
	for _, e := range entries {
		if e.hasManifest() && e.series() != newest.series() {
			return e, invalid("--id with one that flotilla backup list shows", "%s has backups of several clusters or prefixes", b)
		}
		if e.ID > newest.ID {
			r.notef("the newer backup %s is incomplete", e.ID)
		}
	}
	return newest, nil
}

// selectKeys sets r.move and r.parts.
func (r *restoration) selectKeys(ctx context.Context) error {
	r.move = move{from: r.backup.Prefix}
	if len(r.Prefix) > 0 {
		r.move.from = r.Prefix
	}
	r.move.to = r.move.from
	if r.ToPrefix != nil {
		r.move.to = r.ToPrefix
	}
	if !bytes.HasPrefix(r.move.from, r.backup.Prefix) {
		return invalid("a --prefix that begins with it, or none", "backup %s has only the keys with the prefix %q", r.backup.ID, r.backup.Prefix)
	}
	for i := range r.backup.Parts {
		if from, to := r.backup.bounds(i); within(r.move.from, from, to) || bytes.HasPrefix(from, r.move.from) {
			r.parts = append(r.parts, i)
		}
	}
	return r.checkLengths(ctx)
}

// checkLengths rejects a new prefix that makes a key empty or too long. It reads only the files that
// can have such a key.
func (r *restoration) checkLengths(ctx context.Context) error {
	growth, limit := len(r.move.to)-len(r.move.from), request.DefaultLimits().KeyBytes
	for n, i := range r.parts {
		mayVanish := n == 0 && len(r.move.to) == 0 && growth < 0
		if !mayVanish && r.backup.Parts[i].LongestKey+growth <= limit {
			continue
		}
		stored, err := r.backup.read(ctx, r.backup.Rows[i])
		if err != nil {
			return err
		}
		for row, err := range r.selectedRows(i, stored) {
			switch length := len(row.Key) + growth; {
			case err != nil:
				return err
			case length == 0:
				return invalid("a --to-prefix that is not empty", "one key is the prefix itself, and would become empty")
			case length > limit:
				return invalid("a shorter --to-prefix", "a key would have %d bytes, and the limit is %d", length, limit)
			}
		}
	}
	return nil
}

func (r *restoration) checkCluster(ctx context.Context) error {
	if is := r.cluster.kind; is != r.backup.Kind && (is == kind.Raw || is == kind.Transactional) {
		return because(ErrWrongKind, "a cluster that is new, or "+string(r.backup.Kind), "the backup is %s, and the cluster is %s", r.backup.Kind, is)
	}
	r.cluster.Transactional = r.backup.Kind == kind.Transactional
	now, err := r.cluster.Now(ctx)
	if err != nil {
		return err
	}
	r.skew = time.Until(now.Time())
	if r.cluster.Transactional && uint64(now) < r.backup.Timestamp { // applications may keep timestamps in values
		return notMet("correct the scheduler's clock, or wait", "the cluster's time, %s, is before the backup's, %s",
			now.Time().UTC().Format(time.RFC3339Nano), r.backup.Time.Format(time.RFC3339Nano))
	}
	return nil
}

// elsewhere is the advice for a range that cannot be used.
const elsewhere = "an empty cluster, or --to-prefix with a prefix that no key has"

// checkRange requires that the range has no rows but those that an earlier run has loaded.
func (r *restoration) checkRange(ctx context.Context) error {
	if r.resumed && len(r.parts) > 0 {
		r.notef("continuing the restore of backup %s", r.backup.ID)
		return r.survey(ctx)
	}
	empty, err := r.isEmpty(ctx, r.move.to, bulk.PrefixEnd(r.move.to))
	const advice = elsewhere + "; an unfinished restore continues only with its own arguments and --state-dir"
	switch {
	case err != nil || empty:
		return err
	case len(r.move.to) == 0:
		return because(ErrNotEmpty, advice, "the cluster is not empty, and nothing was restored")
	}
	return because(ErrNotEmpty, advice, "the cluster has keys with the prefix %q, and nothing was restored", r.move.to)
}

func (r *restoration) isEmpty(ctx context.Context, from, to []byte) (bool, error) {
	for _, err := range r.cluster.Rows(ctx, 0, from, to) {
		return false, err
	}
	return true, nil
}

// regionBytes is the least data for which a restore creates a region.
var regionBytes = uint64(8 << 20)

// begin claims the empty range, and splits it at the bounds of files.
func (r *restoration) begin(ctx context.Context, j *journal.Journal[claim]) error {
	if err := j.Reset(); err != nil {
		return err
	}
	if err := j.Append(claim{r.backup.ID, r.move.to}); err != nil {
		return err
	}
	var keys [][]byte
	var size uint64
	for _, i := range r.parts {
		if size >= regionBytes {
			from, _ := r.target(i)
			keys, size = append(keys, from), 0
		}
		size += r.backup.Parts[i].Bytes
	}
	r.meter(Progress{Step: "splitting"})
	return r.cluster.Split(ctx, keys)
}
