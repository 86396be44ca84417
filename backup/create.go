package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"filippo.io/age"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

// DefaultHold is how long an interrupted backup can be continued, unless CreateOptions say otherwise.
const DefaultHold = time.Hour

// maxAttempts limits how often a backup starts again because ranges are deleted while it runs.
const maxAttempts = 3

// CreateOptions configure Create. The zero value copies all keys, without encryption.
type CreateOptions struct {
	Options

	// Keyspace selects one keyspace, with its raw and its transactional keys. Without it and without
	// Prefix, the backup has all keyspaces with their quotas and grants, and the keys outside them.
	Keyspace string

	// Prefix selects some keys of Keyspace, or else of V1 clients. It is stored without encryption.
	Prefix []byte

	// AllowEmpty accepts a Prefix that no key has. Without it, that fails a single backup, and the first
	// chain of that prefix at the URL.
	AllowEmpty bool

	// Recipients are public keys of age. If there are any, only their secret keys open the backup.
	Recipients []string

	// Unencrypted accepts a backup without Recipients at a URL that has encrypted backups.
	Unencrypted bool

	// HoldFor is how long the backup can be continued after an interruption. A transactional cluster
	// keeps its old versions for that long. A later call starts a new backup.
	HoldFor time.Duration

	// MustExist rejects a directory that is missing, and a URL from which the backups have vanished
	// since a job with this StateDir wrote one. Without it, the latter causes a remark.
	MustExist bool

	// Compare reads each range of transactional keys again from another store, and fails if the two
	// differ or no second replica can be read. Rate counts both reads. Raw keys, which have no common
	// moment, and the layers of a chain are not compared.
	Compare bool
}

// record is an entry of a backup's journal. The first has the plan, and each other a piece.
type record struct {
	Written time.Time
	Piece   *piece `json:",omitempty"`

	// DeadlinePlan is the plan. A release that would drop deadlines or kinds of keyspaces does not
	// know this name, and starts a new backup.
	DeadlinePlan *plan `json:",omitempty"`

	// Plan and KeyspacePlan take its place in the journals of earlier releases, whose pieces may lack
	// deadlines. Such a backup begins again.
	Plan         *plan `json:",omitempty"`
	KeyspacePlan *plan `json:",omitempty"`
}

func (r record) plan() *plan { return cmp.Or(r.Plan, r.KeyspacePlan, r.DeadlinePlan) }

// plan is what all runs of one backup share.
type plan struct {
	Random    string // tells the backup from others of the same time
	Timestamp client.Timestamp
	Spans     []area.Span
	Catalog   keyspace.Catalog `json:",omitzero"` // read after Timestamp, so it has every keyspace of that time

	HoldCreated time.Time `json:",omitzero"`
}

func (p plan) id() string { return p.Timestamp.Time().UTC().Format(idTime) + "-" + p.Random }

func (p plan) holdName() string { return "backup-" + p.Random }

// creation is one run of Create.
type creation struct {
	CreateOptions
	*remote.Connection
	plan
	chain      bool         // the backup begins one
	watcher    *chainWriter // of that chain
	bucket     bucket.Bucket
	recipients []age.Recipient
	journal    *bulk.Journal[record]
	hold       *bulk.Hold // nil for raw keys
	checked    uint64     // the revision of the catalog that has passed checkCatalog
	areas      area.List  // of the plan's catalog
	pieces     [][]piece  // of each span

	// startAt is the time that a new backup tries first, or 0 for the present. See chainJob.succeed.
	startAt client.Timestamp

	// extendPredecessor, if not nil, returns when the chain that this backup replaces has reached a time. The
	// manifest waits for that, because a job that is killed continues only the newest chain.
	extendPredecessor func(ctx context.Context, to uint64) error

	// These ids are set by checkDestination.
	predecessor string // by which it has recognized the URL
	vanished    string // whose loss the user knows of
}

func (c *creation) folder() folder { return folder{c.bucket, c.id()} }

// Create adds a backup of a running cluster to a URL, or continues one that was interrupted.
func Create(ctx context.Context, cluster Cluster, url string, o CreateOptions) (Info, error) {
	c, err := openCreation(ctx, cluster, url, o, false)
	if err != nil {
		return Info{}, err
	}
	defer c.close()
	if err := c.checkDestination(ctx); err != nil {
		return Info{}, err
	}
	if err := c.checkPrefix(ctx); err != nil {
		return Info{}, err
	}
	m, err := c.create(ctx)
	if err != nil {
		return Info{}, err
	}
	c.release(ctx)
	return m.Info, c.journal.Reset()
}

func openCreation(ctx context.Context, cluster Cluster, url string, o CreateOptions, chain bool) (_ *creation, err error) {
	c := &creation{CreateOptions: o, chain: chain}
	c.HoldFor = cmp.Or(max(o.HoldFor, 0), DefaultHold)
	if o.Unencrypted && len(o.Recipients) > 0 {
		return nil, problem.Invalid("either the public keys or --unencrypted", "an unencrypted backup cannot have recipients")
	}
	if c.recipients, err = seal.ParseRecipients(o.Recipients); err != nil {
		return nil, err
	}
	if c.bucket, err = bucket.Open(ctx, url); err != nil {
		return nil, err
	}
	if o.MustExist {
		bucket.RequireRoot(c.bucket)
	}
	if c.Connection, err = cluster.connect(ctx); err != nil {
		return nil, err
	}
	identity := []any{c.Scheduler.ClusterID(), c.Transactional, c.bucket.String(), fmt.Sprintf("%x", o.Prefix), slices.Sorted(slices.Values(o.Recipients))}
	if o.Keyspace != "" {
		identity = append(identity, o.Keyspace)
	}
	if chain {
		identity = append(identity, chain)
	}
	if c.journal, _, err = bulk.OpenJournal[record](o.StateDir, "backup", identity...); err != nil {
		c.Connection.Close()
		return nil, err
	}
	return c, nil
}

func (c *creation) close() {
	c.journal.Close()
	c.Connection.Close()
}

// create makes the backup. If it succeeds, the caller ends the hold and resets the journal.
func (c *creation) create(ctx context.Context) (*manifest, error) {
	if err := c.checkEncryption(ctx); err != nil {
		return nil, err
	}
	earlier, err := c.journal.Records()
	if err != nil {
		return nil, err
	}
	m, err := c.runAttempts(ctx, earlier)
	if err != nil {
		return nil, err
	}
	if m.DeletedAt == 0 { // otherwise it needs a layer before it can be restored
		c.report(ctx, m.Info, &layer.Manifest{UpTo: uint64(c.Timestamp)}, false)
	}
	c.rememberBackup(m.ID)
	return m, nil
}

// runAttempts starts again at a later time if the cluster has lost the rows of the backup's time.
func (c *creation) runAttempts(ctx context.Context, earlier []record) (*manifest, error) {
	for attempt := 1; ; attempt++ {
		m, err := c.run(ctx, earlier)
		if err == nil {
			return m, nil
		}

		// A hold does not protect the backup's time from the floor of a recovery.
		lost := errors.As(err, new(*bulk.Deleted)) || errors.Is(err, errHoldLost) || errors.Is(err, client.ErrTooOld)
		if lost || errors.Is(err, errReplicasDiffer) {
			c.discard(ctx)
		}
		c.pause(ctx)
		if !lost || attempt == maxAttempts {
			return nil, err
		}

		c.notef("starting the backup again, because %v", err)
		earlier, c.pieces, c.startAt = nil, nil, 0
	}
}

func (c *creation) run(ctx context.Context, earlier []record) (*manifest, error) {
	catalog, err := c.ReadCatalog(ctx)
	if err == nil {
		err = c.checkCatalog(ctx, catalog)
	}
	if err != nil {
		return nil, err
	}
	if c.checked = catalog.Revision; len(earlier) == 0 || earlier[0].plan() == nil {
		return c.begin(ctx)
	}
	c.plan = *earlier[0].plan()
	c.areas = c.areasIn(&c.Catalog)
	return c.resume(ctx, earlier, c.changesUntil(catalog).All())
}

// resume continues the plan if it can, given the keyspaces that were created or deleted since.
func (c *creation) resume(ctx context.Context, earlier []record, changed []string) (*manifest, error) {
	d, idle := c.folder(), time.Since(earlier[len(earlier)-1].Written)
	found, err := d.list(ctx)
	switch {
	case err != nil:
		return nil, err
	case found.has(manifestName) && (c.chain || c.Compare || idle > c.HoldFor || len(changed) > 0):
		return c.begin(ctx)
	case found.has(manifestName): // the last run was killed at its very end
		return d.manifest(ctx)
	}

	pieces, files := c.piecesOf(earlier)
	obstacle := d.requireFiles(found, files)
	if earlier[0].DeadlinePlan == nil {
		obstacle = errors.New("an earlier release has begun it without deadlines")
	}
	if len(changed) > 0 {
		obstacle = fmt.Errorf("the cluster has gained or lost the %s", problem.Keyspaces(changed))
	}
	if idle > c.HoldFor {
		obstacle = fmt.Errorf("it was interrupted %v ago", idle.Round(time.Second))
	}
	if c.Compare && slices.ContainsFunc(slices.Concat(pieces...), func(p piece) bool { return !p.Compared }) {
		obstacle = errors.New("it was begun without a comparison")
	}
	if obstacle == nil && c.Transactional {
		c.hold, err = c.HoldAt(ctx, c.holdName(), c.Timestamp, c.HoldFor)
		if err == nil {
			err = c.checkHold(ctx)
		}
	}
	if errors.Is(err, client.ErrTooOld) {
		obstacle = errors.New("garbage collection has passed its time")
	} else if err != nil {
		return nil, err
	}
	if obstacle != nil {
		c.notef("starting a new backup, because %s cannot be continued: %v", d.id, obstacle)
		c.release(ctx)
		c.removeLeftovers(ctx, found)
		return c.begin(ctx)
	}
	c.notef("continuing backup %s; %d of its files are written", d.id, len(files))
	c.pieces = pieces
	if c.chain { // its job retries without end, so only new files may postpone the end of the hold
		return c.complete(ctx, record{Written: earlier[len(earlier)-1].Written})
	}
	return c.complete(ctx, record{})
}

// piecesOf returns the finished pieces of each span, and their files.
func (c *creation) piecesOf(records []record) (pieces [][]piece, files []seal.File) {
	pieces = make([][]piece, len(c.Spans))
	for _, r := range records {
		p := r.Piece
		if p == nil || p.Span < 0 || p.Span >= len(pieces) {
			continue
		}
		pieces[p.Span] = append(pieces[p.Span], *p)
		if p.Keys > 0 {
			files = append(files, p.File)
		}
	}
	return pieces, files
}

// begin makes a new backup.
func (c *creation) begin(ctx context.Context) (_ *manifest, err error) {
	c.Random = fmt.Sprintf("%08x", rand.Uint32())
	if !c.Transactional {
		c.Timestamp, err = c.Now(ctx)
	} else if c.hold, err = c.holdStart(ctx); err == nil {
		c.Timestamp = c.hold.At
	}
	if err != nil {
		return nil, err
	}
	if err := c.planSpans(ctx); err != nil {
		c.release(ctx)
		return nil, err
	}
	c.pieces = make([][]piece, len(c.Spans))
	if err := c.journal.Reset(); err != nil {
		return nil, err
	}

	return c.complete(ctx, record{DeadlinePlan: &c.plan})
}

// planSpans completes a plan that has its timestamp.
func (c *creation) planSpans(ctx context.Context) error {
	catalog, err := c.ReadCatalog(ctx)
	if err == nil && catalog.Revision != c.checked {
		err = c.checkCatalog(ctx, catalog)
	}
	if err != nil {
		return err
	}
	if c.Transactional {
		if c.HoldCreated, err = c.HeldSince(ctx, c.holdName()); err != nil {
			return err
		}
	}
	c.Catalog, c.areas = *catalog, c.areasIn(catalog)
	c.Spans, err = c.spans(ctx)
	return err
}

// complete notes the start of this run in the journal, and does the remaining work.
func (c *creation) complete(ctx context.Context, start record) (*manifest, error) {
	start.Written = cmp.Or(start.Written, time.Now())
	if err := c.journal.Append(start); err != nil {
		return nil, err
	}
	if err := c.copy(ctx); err != nil {
		return nil, err
	}
	return c.finish(ctx)
}

// pause leaves a failed run so that the next can continue, unless it has no work to pass on.
func (c *creation) pause(ctx context.Context) {
	switch {
	case c.pieces == nil: // it has not begun
	case len(slices.Concat(c.pieces...)) == 0:
		_ = c.journal.Reset() // otherwise the next run continues from the start
		c.release(ctx)
	default:
		c.notef("backup %s is unfinished; the same command continues it within %v", c.id(), c.HoldFor)
		if c.hold != nil {
			c.hold.Leave()
		}
	}
}

// discard removes all that a backup has written, because no later run can use it.
func (c *creation) discard(ctx context.Context) {
	c.pieces = [][]piece{}
	if found, err := c.folder().list(ctx); err == nil {
		c.removeLeftovers(ctx, found)
	}
}

// removeLeftovers deletes files that no manifest will list. A job need not have that right.
func (c *creation) removeLeftovers(ctx context.Context, files contents) {
	if err := c.folder().remove(ctx, slices.Collect(maps.Keys(files))); err != nil {
		c.notef("files of an interrupted run remain: %v", err)
	}
}

// finish writes the index and the manifest.
func (c *creation) finish(ctx context.Context) (_ *manifest, err error) {
	d := c.folder()
	omitted, err := c.omissions(ctx)
	if err != nil {
		return nil, err
	}
	m, x := c.describe(omitted)
	if c.Compare && c.hasRawKeys() {
		c.notef("the raw keys were not compared, because their replicas cannot be read at one moment")
	}
	if c.chain {
		if err := c.findDeletions(ctx, m, x, omitted.Dropped); err != nil {
			return nil, err
		}
	}
	if c.extendPredecessor != nil {
		if err := c.extendPredecessor(ctx, max(m.Timestamp, m.DeletedAt)); err != nil {
			return nil, err
		}
	}
	if m.Settings, err = c.StoredSettings(ctx); err != nil {
		return nil, fmt.Errorf("read the cluster's settings: %w", err)
	}
	if c.hold != nil { // a store that serves reads behind the safe point may have returned too few rows
		if err := c.hold.Renew(ctx); err != nil {
			return nil, err
		}
		if err := c.checkHold(ctx); err != nil {
			return nil, err
		}
	}
	if err := c.checkDestination(ctx); err != nil { // a mount may have gone before the first file
		return nil, err
	}
	sealed, err := x.seal(&seal.Sealer{Recipients: c.recipients})
	if err != nil {
		return nil, err
	}
	if m.Index, err = d.Put(ctx, "index", sealed); err != nil {
		return nil, err
	}
	found, err := d.list(ctx)
	if err == nil {
		err = d.requireFiles(found, m.files())
	}
	if err != nil {
		return nil, err
	}
	for _, f := range m.files() {
		m.StoredBytes += uint64(f.Size)
		delete(found, f.Name)
	}
	delete(found, manifestName)
	c.removeLeftovers(ctx, found)
	text, err := m.encode()
	if err != nil {
		return nil, err
	}
	m.hash = seal.Hash(text)
	return m, d.Create(ctx, manifestName, text)
}

// describe returns the manifest and the index of the pieces.
func (c *creation) describe(omitted area.Changes) (*manifest, *index) {
	m := &manifest{Info: Info{
		ID: c.id(), ClusterID: c.Scheduler.ClusterID(), Kind: kind.Raw, Prefix: c.Prefix,
		Timestamp: uint64(c.Timestamp), Time: c.Timestamp.Time().UTC(), Encrypted: len(c.recipients) > 0,
	}}
	if c.Transactional {
		m.Kind, m.Compared = kind.Transactional, c.Compare
	}
	x := &index{Catalog: c.storedCatalog(omitted.Dropped), Permissions: !c.whole() && c.Catalog.Access.Enabled}
	m.KeyspaceKinds = area.HasKinds(&x.Catalog)
	if c.Keyspace != "" {
		m.Keyspace, m.KeyspaceID = c.Keyspace, x.Catalog.Keyspaces[0].ID
	} else {
		m.Keyspaces, m.OmittedKeyspaces = area.NamesIn(&x.Catalog), omitted.All()
	}
	if c.chain {
		m.Chain, m.RecipientsHash, m.HoldSeconds = true, seal.HashOfRecipients(c.Recipients), c.watcher.options.HoldChainFor.Seconds()
	}
	if c.chain && c.whole() {
		m.KeyspaceIDs = layer.KeyspaceIDs(&x.Catalog)
	}
	var last []byte
	for _, p := range slices.Concat(c.pieces...) {
		a := c.areas[c.Spans[p.Span].Area]
		if p.Keys == 0 || slices.Contains(omitted.Dropped, a.Keyspace) {
			continue
		}
		from := a.Start
		if last != nil {
			from = area.MaxKey(from, area.Separator(last, p.First))
		}
		m.Rows, m.Keys, m.Bytes = append(m.Rows, p.File), m.Keys+p.Keys, m.Bytes+p.Bytes
		x.Parts, last = append(x.Parts, part{from, p.LongestKey, p.Summary}), p.Last
		m.Deadlines, m.CompressedEtcd = m.Deadlines || p.Deadlines, m.CompressedEtcd || p.CompressedEtcd
	}
	return m, x
}
