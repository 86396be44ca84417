package backup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"iter"
	"slices"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// maxChainFiles keeps a chain's directory small enough for a listing.
const maxChainFiles = 300_000

var (
	errWatchEnded  = errors.New("the watch has ended early")
	errLaterDrop   = errors.New("a keyspace was dropped after the mark, so the layer must end at a later one")
	errOtherWriter = errcode.New(errcode.FailedPrecondition, "another job has added a layer to the chain")
)

// chainWriter adds the layers of one chain.
type chainWriter struct {
	*chainJob
	full      *manifest
	watching  keyspace.Range
	layers    *layer.Writer
	leftovers []string // files of interrupted runs

	notedRaw     []uint32 // the keyspaces whose raw keys the user knows of
	revision     uint64   // of the last catalog that has passed checkCatalog
	settingsRead time.Time

	lastChange client.Timestamp // the latest time of a change that was added
	recorded   client.Timestamp // the holds show that the job has read this far
	held       client.Timestamp // the time of the chain's own hold
	heldUntil  time.Time
}

// boundary is a mark at which a layer may end.
type boundary struct {
	mark    client.Timestamp
	catalog *keyspace.Catalog // nil if the chain keeps none
}

func (j *chainJob) writer(full *manifest, s layer.Survey, catalog *keyspace.Catalog) *chainWriter {
	layers := layer.NewWriter(folder{j.bucket, full.ID}, s.Last, j.recipients, j.follower)
	layers.HoldSeconds = j.options.HoldChainFor.Seconds()
	return &chainWriter{chainJob: j, full: full, watching: j.watched(catalog), layers: layers, leftovers: s.Leftovers, revision: catalog.Revision}
}

func (c *chainWriter) end() client.Timestamp { return client.Timestamp(c.layers.Last.UpTo) }

// due reports whether a new chain should succeed this one.
func (c *chainWriter) due() bool {
	return c.end().Time().Sub(c.full.Time) >= c.options.FullEvery || c.layers.Last.Number+c.layers.Last.ChainFiles >= maxChainFiles
}

func (c *chainWriter) noteDue() {
	c.notef("beginning a new chain with a full backup, because chain %s has reached the limit of its age or length", c.full.ID)
}

// add adds a change of the watch to the open layer.
func (c *chainWriter) add(ctx context.Context, change layer.Change) error {
	c.lastChange = max(c.lastChange, client.Timestamp(change.Time))
	return c.layers.Add(ctx, change)
}

// record passes the changes of a watch to add, and returns its marks.
func (c *chainWriter) record(parent context.Context, after, until client.Timestamp, m *meter, add func(context.Context, layer.Change) error) iter.Seq2[client.Timestamp, error] {
	return func(yield func(client.Timestamp, error) bool) {
		ctx, cancel := context.WithCancelCause(parent)
		var seen activity
		var supervisor sync.WaitGroup
		supervisor.Go(func() { cancel(c.supervise(ctx, &seen)) })
		defer supervisor.Wait()
		defer cancel(nil)
		read := tally{meter: m}
		var events layer.Events
		for e, err := range c.watch(ctx, c.watching, after, until) {
			switch seen.event.Store(true); {
			case err != nil:
				err = cmp.Or(parent.Err(), context.Cause(ctx), err)
			case e.Kind == client.EventResolved:
				seen.mark.Store(true)
				err = read.flush(ctx)
			default:
				err = cmp.Or(add(ctx, events.Change(e)), read.count(ctx, bulk.Row{Key: e.Key, Value: e.Value}))
			}
			if (err != nil || e.Kind == client.EventResolved) && !yield(e.Position.Time, err) || err != nil {
				return
			}
		}
	}
}

// confirm does all that the end of a layer at a recent mark needs from the cluster. No change may be
// added meanwhile.
func (c *chainWriter) confirm(ctx context.Context, mark client.Timestamp) (boundary, error) {
	now, err := c.currentCatalog(ctx)
	if err != nil {
		return boundary{}, err
	}

	if now.Standby.Promoted > c.full.Timestamp {
		return boundary{}, &brokenChain{c.full.ID, whyPromoted}
	}

	// A job that has lost a right may see only a part of the catalog.
	if now.Revision != c.revision {
		if err := c.checkCatalog(ctx, now); err != nil {
			return boundary{}, err
		}
		c.revision = now.Revision
	}

	if err := c.recordRead(ctx, max(mark, c.lastChange)); err != nil || mark <= c.end() {
		return boundary{}, err
	}
	if err := c.readSettings(ctx); err != nil {
		return boundary{}, err
	}
	stored, err := c.catalogAt(ctx, mark, now)
	return boundary{mark, stored}, err
}

// settingsEvery spares the scheduler a request for each mark.
const settingsEvery = 5 * time.Second

// readSettings updates the settings for the next layers, because a chain can be a week old.
func (c *chainWriter) readSettings(ctx context.Context) error {
	if time.Since(c.settingsRead) < settingsEvery {
		return nil
	}
	stored, err := c.StoredSettings(ctx)
	if err == nil {
		c.layers.Settings, c.settingsRead = stored, time.Now()
	}
	return err
}

// currentCatalog returns the catalog, or an error if the chain's keyspace is gone.
func (c *chainWriter) currentCatalog(ctx context.Context) (*keyspace.Catalog, error) {
	now, err := c.ReadCatalog(ctx)
	if err == nil && c.Keyspace != "" && !area.Exists(now.WithID(c.full.KeyspaceID)) {
		return nil, problem.Because(ErrNotFound, "flotilla backup release", "keyspace %q was deleted, so chain %s has ended", c.Keyspace, c.full.ID)
	}
	return now, err
}

// commit ends the open layer, without the cluster. The caller then moves the hold.
func (c *chainWriter) commit(ctx context.Context, b boundary) error {
	if err := c.layers.Commit(ctx, uint64(b.mark), b.catalog); errors.Is(err, fs.ErrExist) {
		return c.otherWriter()
	} else if err != nil {
		return err
	}

	for _, f := range c.layers.Last.OwnFiles() {
		c.leftovers = slices.DeleteFunc(c.leftovers, func(name string) bool { return name == f.Name })
	}
	c.removeFiles(ctx, c.leftovers)
	c.leftovers = nil
	return nil
}

// discardLayer removes the files of a layer that has not been committed. Each attempt at an encrypted
// layer writes other files, so they would fill the disk.
func (c *chainWriter) discardLayer(ctx context.Context) {
	c.removeFiles(ctx, c.layers.Abandon(ctx, c.leftovers))
}

func (c *chainWriter) removeFiles(ctx context.Context, names []string) {
	if err := (folder{c.bucket, c.full.ID}).remove(ctx, names); err != nil && ctx.Err() == nil {
		c.notef("files of an interrupted run remain: %v", err)
	}
}

func (c *chainWriter) otherWriter() error {
	return problem.Because(errOtherWriter, "one job for each URL", "another job has added a layer to chain %s meanwhile", c.full.ID)
}

// catalogAt returns the catalog for a layer that ends at a recent mark, or nil if the chain keeps none.
func (c *chainWriter) catalogAt(ctx context.Context, mark client.Timestamp, now *keyspace.Catalog) (_ *keyspace.Catalog, err error) {
	if area.DroppedAfter(now, c.watching, mark.Time()) {
		return nil, errLaterDrop
	}
	for _, k := range now.Keyspaces {
		if k.State == keyspace.Archived && !k.V2() && k.Ranges()[0].Overlaps(c.watching) { // its keys must not come back outside all keyspaces
			err = cmp.Or(err, c.layers.Add(ctx, layer.Change{Kind: layer.Reset, Time: uint64(mark), Key: k.Prefix, Value: base.PrefixEnd(k.Prefix)}))
		}
	}
	if !c.whole() {
		return nil, err
	}
	return now, err
}

func (c *chainWriter) added() Added {
	m := c.layers.Last
	a := Added{
		Backup: c.full.Info, Layer: m.Number, Timestamp: m.UpTo, Time: timeOf(m.UpTo), Changes: m.Changes, Bytes: m.Bytes,
		Hold: c.holdName(), HoldExpires: c.heldUntil,
	}
	for _, f := range m.OwnFiles() {
		a.StoredBytes += uint64(f.Size)
	}
	return a
}
