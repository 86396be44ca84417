package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"filippo.io/age"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/backup/internal/rowfile"
	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/clusterconfig"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/overlay"
	"github.com/flotillakv/flotilla/proto/kind"
)

// RestoreOptions configure Restore. The zero value restores the newest backup at its latest time.
type RestoreOptions struct {
	Options

	// ID selects a backup, and may be [Latest]. If it is empty, the newest is restored, unless the URL
	// has backups of several clusters, keyspaces or prefixes.
	ID string

	// At selects the time to restore, to the millisecond, and with it the backup. AtTimestamp does so
	// exactly. At most one may be set. [Entry].Restorable lists the times.
	At          time.Time
	AtTimestamp uint64

	// OldRawKeys accepts that the raw keys of keyspaces are restored as the chain's full backup has
	// them. Without it, a restore of a later time fails if the selected files have any.
	OldRawKeys bool

	// AllowGaps accepts a time at which some of the selected keys are unknown, because they were
	// later deleted with their history. The others are restored, and [Restored].Missing names these.
	AllowGaps bool

	// AllowFuture accepts a backup whose time is after the cluster's. Commit times then go back.
	AllowFuture bool

	// SkipVerify loads the full backup's files without reading them all first. A damaged one then
	// ends the restore when a part of the keys is written. An etcd keyspace then takes longer,
	// because its old history is loaded too.
	SkipVerify bool

	// NoExpiry restores all keys, also the overdue ones, without their deadlines or raw times to live.
	// In an etcd keyspace, it detaches the keys from their leases.
	NoExpiry bool

	// Identities are secret keys of age, for an encrypted backup.
	Identities []string

	// Keyspace is the one keyspace to restore into, which must exist. It receives all keys of a backup
	// of one keyspace, of a prefix, or of another cluster that had no keyspaces. Of any other backup, it
	// receives the keyspace with the same name. If it is empty, keyspaces keep their names.
	// Only an etcd keyspace may be missing.
	Keyspace string

	// FromKeyspace selects one of the backup's keyspaces, and FromOutside the keys outside all of them.
	FromKeyspace string
	FromOutside  bool

	// Prefix selects some of the backup's keys. It must begin with the backup's own prefix, which is
	// the default. It applies within the selected keyspace, or else to the keys of V1 clients.
	Prefix []byte

	// ToPrefix takes the place of that prefix in every key, unless it is nil. It may be empty.
	ToPrefix []byte

	// ApplySettings stores the backup's settings in the cluster before any key is written. Only an
	// administrator may do that.
	ApplySettings bool

	// WithoutPermissions leaves permissions off although the backup's cluster had them on. Every
	// client can then read and write the restored keys.
	WithoutPermissions bool

	// Confirm is called before anything is written, if the cluster has other keys and the restore would
	// change its settings, its users or its keyspaces' quotas. It receives a sentence for each change,
	// and its error ends the restore. If it is nil, such a restore fails.
	Confirm func(changes []string) error
}

// Restored is the result of Restore.
type Restored struct {
	Backup      Info
	Keys, Bytes uint64    // that the range has now; the bytes are those of the backup's keys and values
	Expired     uint64    // keys that are left out or deleted again, because their time has passed
	Keyspaces   []string  // those of the cluster that were restored into
	Missing     []Missing // empty without AllowGaps

	// EtcdRevisions has the new revision of each etcd keyspace, by name.
	EtcdRevisions map[string]int64

	// The time that was restored, and the number of layers up to it.
	Timestamp uint64
	Time      time.Time
	Layers    int
}

// restoration is one run of Restore.
type restoration struct {
	RestoreOptions
	cluster  *remote.Connection
	backup   *reader
	catalog  *keyspace.Catalog // of the cluster
	at       uint64            // the timestamp to restore
	layers   int               // that lead to it; until they are read, all of the chain
	selected area.List         // of the backup
	sections []*section
	parts    []int                   // those that have selected keys
	targets  map[int]target          // of those parts
	loaded   map[int]rowfile.Summary // the parts that an earlier run has completed
	resumed  bool
	matched  []uint32 // as in restoreRecord

	claim        *bulk.Claim
	claimID      uint64
	unfinished   bool        // the journal has the claim, so a later run may continue with it
	earlierAreas []area.Area // of the claim that the journal had at the start

	entries      []Entry // all backups at the URL
	identities   []age.Identity
	missing      []Missing
	rawKeyspaces []uint32 // as in the last layer
	fromFuture   bool     // the cluster's time is before at

	newEtcd   *keyspace.Keyspace // the etcd keyspace that it must create, unless it is whole
	begunEtcd map[uint32]bool    // the ids of those in which survey has found an earlier run's rows

	// intactEtcd has the backup's etcd keyspaces that need no repair, by their prefixes, each
	// with the rows that are left out.
	intactEtcd map[string]keyspace.Range
	tempDir    string

	withCatalog bool          // it restores the keyspaces' properties and the rights too
	skew        time.Duration // of the cluster's clock against this machine's
}

// Restore loads a backup from a URL into an empty range of a cluster, or continues a restore that was
// interrupted. It first verifies the files that it needs, and splits the range. At the end it compares
// the cluster's rows with the backup.
//
// While it loads, the stores reject other writes to the range. It returns [ErrNotEmpty] if another
// restore is loading the range, or if a client has written or deleted there during an interruption.
//
// The restore of a whole cluster creates its keyspaces, which needs an administrator. After the keys,
// it restores their quotas and states, and the grants. It never drops a keyspace. It also revokes the
// certificates that are revoked in the newest backup of that cluster at the URL.
//
// If permissions were on in the backup's cluster and are off in this one, the restore of a whole
// cluster turns them on before it loads a key, or fails. Any other restore fails.
//
// An etcd keyspace is restored only whole, into an unused one of that API. An
// administrator's restore creates that if it is missing. Its history then starts again, above all
// of its earlier revisions. The rows of the old history are left out, unless a repair needs them or
// SkipVerify is set.
//
// The errors [ErrNotFound], [ErrWrongKey], [ErrWrongKind] and [ErrNotRestorable] come before anything
// is written. Restored transactional keys have new commit times, and no older versions.
func Restore(ctx context.Context, cluster Cluster, url string, o RestoreOptions) (_ Restored, err error) {
	if !o.At.IsZero() && o.AtTimestamp != 0 {
		return Restored{}, problem.Invalid("one of them", "both a time and a timestamp are given")
	}
	r := &restoration{RestoreOptions: o}
	b, err := bucket.Open(ctx, url)
	if err != nil {
		return Restored{}, err
	}
	if r.cluster, err = cluster.connect(ctx); err != nil {
		return Restored{}, err
	}
	defer r.cluster.Close()
	identity := []any{r.cluster.Scheduler.ClusterID(), b.String(), o.ID, fmt.Sprintf("%x", o.Prefix), o.ToPrefix}
	if o.Keyspace != "" || o.FromKeyspace != "" || o.FromOutside {
		identity = append(identity, o.Keyspace, o.FromKeyspace, o.FromOutside)
	}
	j, earlier, err := bulk.OpenJournal[restoreRecord](o.StateDir, "restore", identity...)
	if err != nil {
		return Restored{}, err
	}
	defer j.Close()
	if err := r.recall(ctx, earlier); err != nil {
		return Restored{}, err
	}
	r.tempDir = j.Dir()
	changes := overlay.NewBuilder(r.tempDir, sortBytes)
	defer changes.Close()
	if err := r.prepare(ctx, b, changes); err != nil {
		return Restored{}, err
	}

	if err := r.openClaim(ctx, j); err != nil {
		return Restored{}, err
	}
	defer func() { r.claim.Close(ctx, !r.unfinished) }()
	result, err := r.run(ctx, j)
	return result, explainClaim(err)
}

// run performs the steps that write keys.
func (r *restoration) run(ctx context.Context, j *bulk.Journal[restoreRecord]) (Restored, error) {
	if err := r.acquireClaim(ctx); err != nil {
		return Restored{}, err
	}
	if err := r.awaitCompression(ctx); err != nil {
		return Restored{}, err
	}
	if err := r.vacateEtcd(ctx); err != nil {
		return Restored{}, err
	}
	if !r.resumed {
		if err := r.begin(ctx, j); err != nil {
			return Restored{}, err
		}
	}
	if err := r.load(ctx); err != nil {
		if !errors.Is(explainClaim(err), ErrNotEmpty) {
			r.notef("the range may be loaded in part; the same command continues the restore")
		}
		return Restored{}, err
	}

	result, err := r.check(ctx)
	if err == nil {
		err = r.renewClaim(ctx)
	}
	if err == nil {
		result.EtcdRevisions, err = r.restartHistories(ctx, j)
	}
	if err == nil {
		err = r.finishCatalog(ctx)
	}
	if err != nil {
		return Restored{}, err
	}
	result.Timestamp, result.Time, result.Layers = r.at, timeOf(r.at), r.layers
	result.Missing = joinMissing(r.missing)
	r.unfinished = false
	return result, j.Reset()
}

// prepare opens the backup, rejects what cannot succeed, and creates the keyspaces. It writes no keys.
func (r *restoration) prepare(ctx context.Context, b bucket.Bucket, changes *overlay.Builder) error {
	if err := r.open(ctx, b); err != nil {
		return err
	}

	full := r.backup
	if r.at == r.backup.Timestamp {
		r.layers = 0
	} else if err := r.addLayers(ctx, changes, r.checkEarly); err != nil {
		return err
	}
	if err := r.selectKeys(); err != nil {
		return err
	}
	if err := r.checkDeletions(full); err != nil {
		return err
	}
	r.leaveOutTokens()
	r.backup.Catalog.Standby = keyspace.Standby{}
	delete(r.backup.Settings, clusterconfig.ClusterName.Name) // the backups of earlier releases have it
	if err := r.addRevocations(ctx, b); err != nil {
		return err
	}

	for _, check := range []func(context.Context) error{
		r.checkCluster, r.checkAdministrator, r.checkPermissions, r.checkKeys, r.checkRange, r.checkConsent,
	} {
		if err := check(ctx); err != nil {
			return err
		}
	}

	// The files are read last, because that takes longest.
	verified, err := r.surveyEtcd(ctx)
	if err != nil {
		return err
	}
	if err := r.verifyFiles(ctx, full, verified); err != nil {
		return err
	}

	r.noteLimits()
	if err := r.protectKeys(ctx); err != nil {
		return err
	}
	if r.ApplySettings && len(r.backup.Settings) > 0 {
		if err := r.cluster.ApplySettings(ctx, r.backup.Settings); err != nil {
			return fmt.Errorf("apply the backup's settings: %w", err)
		}
	}
	if r.newEtcd != nil {
		return r.createEtcd(ctx)
	}
	return r.createKeyspaces(ctx)
}

func (r *restoration) open(ctx context.Context, b bucket.Bucket) error {
	identities, err := seal.ParseIdentities(r.Identities)
	if err != nil {
		return err
	}
	entries, err := list(ctx, b)
	if err != nil {
		return err
	}
	r.entries, r.identities = entries, identities

	e, err := r.choose(b, slices.Clone(entries))
	if r.resumed && errors.Is(err, ErrNotFound) {
		return problem.Because(ErrNotFound, elsewhere, "an unfinished restore has loaded a part of backup %s, which %s no longer has", r.ID, b)
	}
	if err != nil {
		return err
	}
	if len(e.OmittedKeyspaces) > 0 && r.at == e.Timestamp {
		r.notef("backup %s lacks what was created or deleted while it ran: %s", e.ID, problem.Keyspaces(e.OmittedKeyspaces))
	}

	r.layers, r.rawKeyspaces = e.Layers, e.survey.Last.RawKeyspaces
	d := folder{b, e.ID}
	m, err := d.manifest(ctx)
	if err == nil {
		r.backup, err = d.open(ctx, m, identities)
	}
	return err
}

// choose returns the backup, and sets r.at.
func (r *restoration) choose(b bucket.Bucket, entries []Entry) (Entry, error) {
	if r.ID != "" {
		e, err := find(b, entries, r.ID)
		if err != nil {
			return e, err
		}
		return r.chooseTime(e, []Entry{e})
	}
	if name := cmp.Or(r.FromKeyspace, r.Keyspace); name != "" && slices.ContainsFunc(entries, func(e Entry) bool { return e.Keyspace == name }) {
		entries = slices.DeleteFunc(entries, func(e Entry) bool { return e.Keyspace != "" && e.Keyspace != name })
	}
	newest, err := find(b, entries, Latest)
	if err != nil {
		return newest, err
	}
	if newest.Err != nil && !newest.Chain && r.moment().Last == 0 {
		r.notef("the newest backup, %s, is unusable; --id selects another", newest.ID)
		return newest, newest.Err
	}

	known := slices.IndexFunc(entries, Entry.hasManifest)
	for _, e := range entries {
		if e.State == Unusable && e.ID != newest.ID && (!e.hasManifest() || e.mayEndLater()) {
			r.notef("backup %s is unusable: %v", e.ID, e.Err)
		}
		if e.hasManifest() && e.series() != entries[known].series() {
			return e, problem.Invalid("--id with one that flotilla backup list shows", "%s has backups of several clusters or prefixes, or of different keyspaces", b)
		}
		if e.State == Incomplete && e.end() > newest.end() {
			r.notef("the newer backup %s is incomplete", e.ID)
		}
	}
	return r.chooseTime(newest, entries)
}

func (r *restoration) chooseTime(newest Entry, entries []Entry) (e Entry, err error) {
	m := r.moment()
	if r.at != 0 && newest.Chain { // the chain may have grown since the earlier run
		m = moment{r.at, r.at}
	}
	if m.Last != 0 {
		e, r.at, err = m.among(entries)
		return e, err
	}
	r.noteUnfinished(newest)
	r.at = cmp.Or(m.in(newest), newest.Timestamp)
	switch {
	case newest.Err != nil && len(newest.Restorable) > 0:
		r.notef("chain %s is intact up to %s, which --at can select", newest.ID, showTime(r.at))
	case newest.Err == nil && r.AllowGaps:
		r.at = newest.end()
	case newest.Err == nil && r.at < newest.end() && len(newest.Restorable) > 0:
		r.notef("a range was deleted at the end of chain %s, so its latest restorable time is %s; --allow-gaps restores its end", newest.ID, showTime(r.at))
	}
	return newest, newest.Err
}

func (r *restoration) checkCluster(ctx context.Context) error {
	if r.catalog.Standby.Role != keyspace.Serving {
		return problem.NotMet("another cluster, or flotilla standby promote", "nothing was restored, because the cluster is demoted or a standby")
	}

	transactional := r.backup.Kind == kind.Transactional
	switch is := r.cluster.Kind; {
	case r.into() != "": // addInto has compared the kinds
	case is == kind.Transactional && !transactional:
		return problem.Because(ErrWrongKind, "--keyspace, or a cluster that is new, or raw", "the backup is raw, and the cluster is transactional")
	case is == kind.Raw && transactional:
		return problem.Because(ErrWrongKind, "a cluster that is new, or transactional", "the backup is transactional, and the cluster is raw")
	default:
		r.cluster.Transactional = transactional
	}
	now, err := r.awaitBackupTime(ctx)
	if err != nil {
		return err
	}
	r.skew = time.Until(now.Time())
	r.fromFuture = transactional && uint64(now) < r.at
	if r.fromFuture && !r.AllowFuture { // applications may keep timestamps in values
		return problem.NotMet("correct the scheduler's clock, or --allow-future if the backup's time is wrong", "the cluster's time, %s, is before the backup's, %s",
			now.Time().UTC().Format(time.RFC3339Nano), timeOf(r.at).Format(time.RFC3339Nano))
	}
	return nil
}

// awaitBackupTime returns the cluster's time. It waits for a backup that is only seconds ahead, as
// are those from just after the restart of a scheduler.
func (r *restoration) awaitBackupTime(ctx context.Context) (client.Timestamp, error) {
	const longest, margin = 10 * time.Second, 200 * time.Millisecond
	now, err := r.cluster.Now(ctx)
	ahead := timeOf(r.at).Sub(now.Time())
	if err != nil || uint64(now) >= r.at || ahead > longest {
		return now, err
	}
	if err := env.Real().Sleep(ctx, ahead+margin); err != nil {
		return 0, err
	}
	return r.cluster.Now(ctx)
}

// elsewhere is the advice for a range that cannot be used.
const elsewhere = "an empty cluster or keyspace, or --to-prefix with a prefix that no key has"

// checkRange requires that the range has no rows but those that an earlier run has loaded.
func (r *restoration) checkRange(ctx context.Context) error {
	var unwritten []area.Area
	for _, s := range r.sections {
		if !r.resumed || len(s.parts) == 0 {
			unwritten = append(unwritten, s.areas...)
		}
	}
	err := r.each(ctx, len(unwritten), func(ctx context.Context, i int) error { return r.requireEmpty(ctx, unwritten[i]) })
	if err != nil || !r.resumed {
		return err
	}
	r.notef("continuing the restore of backup %s", r.backup.ID)
	return r.survey(ctx)
}

func (r *restoration) requireEmpty(ctx context.Context, a area.Area) error {
	const advice = elsewhere + "; an unfinished restore continues only with its own arguments and --state-dir"
	owner, prefix := "the cluster", r.prefixes().to
	if a.V2 || r.into() != "" {
		owner = problem.Keyspaces([]string{a.Keyspace})
	}
	switch empty, err := r.cluster.AreEmpty(ctx, area.List{a}); {
	case err != nil || empty:
		return err
	case a.V2 && r.catalog.WithID(a.ID).Etcd():
		return r.requireUnused(ctx, a.Keyspace)
	case len(prefix) == 0:
		return problem.Because(ErrNotEmpty, advice, "%s is not empty, and nothing was restored", owner)
	}
	return problem.Because(ErrNotEmpty, advice, "%s has keys with the prefix %q, and nothing was restored", owner, prefix)
}

// regionBytes is the least data for which a restore creates a region.
var regionBytes = uint64(8 << 20)

// begin records that the range is empty, and splits it at the bounds of files.
func (r *restoration) begin(ctx context.Context, j *bulk.Journal[restoreRecord]) error {
	if err := j.Reset(); err != nil {
		return err
	}
	first := restoreRecord{
		ID: r.backup.ID, Target: r.prefixes().to, Areas: r.taken(),
		At: r.at, Chosen: r.moment().Last != 0, NoExpiry: r.NoExpiry, Claim: r.claimID,
	}
	if err := j.Append(first); err != nil {
		return err
	}
	r.unfinished = true

	var keys [][]byte
	for _, s := range r.sections {
		var size uint64
		for _, i := range s.parts {
			if size >= regionBytes {
				keys, size = append(keys, r.targets[i].Start), 0
			}
			if !r.allUnneeded(i) {
				size += r.backup.Parts[i].Bytes
			}
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	r.meter(Progress{Step: "splitting"})
	return r.cluster.Split(ctx, keys)
}
