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
	"github.com/flotillakv/flotilla/internal/backupreport"
	"github.com/flotillakv/flotilla/internal/bulk"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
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

	rawKeys             bool // there are some, which the layers lack
	heldUntil, reported time.Time
}

func (j *chainJob) writer(full *manifest, s layer.Survey, catalog *keyspace.Catalog) *chainWriter {
	layers := layer.NewWriter(folder{j.bucket, full.ID}, s.Last, j.recipients, j.follower)
	layers.HoldSeconds = j.options.HoldChainFor.Seconds()
	return &chainWriter{chainJob: j, full: full, watching: j.watched(catalog), layers: layers, leftovers: s.Leftovers}
}

func (c *chainWriter) end() client.Timestamp { return client.Timestamp(c.layers.Last.UpTo) }

// due reports whether a new chain should succeed this one.
func (c *chainWriter) due() bool {
	return c.end().Time().Sub(c.full.Time) >= c.options.FullEvery || c.layers.Last.Number+c.layers.Last.ChainFiles >= maxChainFiles
}

func (c *chainWriter) noteDue() {
	c.notef("beginning a new chain with a full backup, because chain %s has reached the limit of its age or length", c.full.ID)
}

func (c *chainWriter) noteRawKeys(ctx context.Context) {
	catalog, err := c.ReadCatalog(ctx)
	if err != nil {
		return // a restore tells the user too
	}
	empty, err := c.AreEmpty(ctx, slices.DeleteFunc(c.areasIn(catalog), func(a area.Area) bool { return a.Transactional }))
	if c.rawKeys = !empty && err == nil; c.rawKeys {
		c.notef("the raw keys of keyspaces have no history: chain %s has them only as of %s, so they still need full backups", c.full.ID, showTime(c.full.Timestamp))
	}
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

// commit ends the open layer at a mark. The hold follows only when the layer is durable.
func (c *chainWriter) commit(ctx context.Context, mark client.Timestamp) error {
	catalog, err := c.catalogAt(ctx, mark)
	if err == nil {
		err = c.layers.Commit(ctx, uint64(mark), catalog)
	}
	if errors.Is(err, fs.ErrExist) {
		return problem.Because(errOtherWriter, "one job for each URL", "another job has added a layer to chain %s meanwhile", c.full.ID)
	}
	if err == nil {
		err = c.moveHold(ctx)
	}
	if err != nil {
		return err
	}
	for _, f := range c.layers.Last.OwnFiles() {
		c.leftovers = slices.DeleteFunc(c.leftovers, func(name string) bool { return name == f.Name })
	}
	if err := (folder{c.bucket, c.full.ID}).remove(ctx, c.leftovers); err != nil {
		c.notef("files of an interrupted run remain: %v", err)
	}
	if c.leftovers = nil; time.Since(c.reported) >= time.Minute {
		c.reported = time.Now()
		c.report(ctx, c.full.Info, mark, c.rawKeys)
	}
	return nil
}

// catalogAt returns the catalog for a layer that ends at a recent mark, or nil if the chain keeps none.
func (c *chainWriter) catalogAt(ctx context.Context, mark client.Timestamp) (*keyspace.Catalog, error) {
	now, err := c.ReadCatalog(ctx)
	if err != nil {
		return nil, err
	}
	if c.Keyspace != "" && !area.Exists(now.WithID(c.full.KeyspaceID)) {
		return nil, problem.Because(ErrNotFound, "flotilla backup release", "keyspace %q was deleted, so chain %s has ended", c.Keyspace, c.full.ID)
	}
	if area.DroppedAfter(now, c.watching, mark.Time()) {
		return nil, errLaterDrop
	}
	for _, k := range now.Keyspaces {
		if k.State == keyspace.Archived && !k.V2() && k.Ranges()[0].Overlaps(c.watching) { // its keys must not come back outside all keyspaces
			err = cmp.Or(err, c.layers.Add(ctx, layer.Change{Kind: layer.Reset, Time: uint64(mark), Key: k.Prefix, Value: bulk.PrefixEnd(k.Prefix)}))
		}
	}
	if !c.whole() {
		return nil, err
	}
	return area.Lasting(now, nil), err
}

func (c *chainWriter) added() Added {
	m := c.layers.Last
	a := Added{
		Backup: c.full.Info, Layer: m.Number, Timestamp: m.UpTo, Time: timeOf(m.UpTo), Changes: m.Changes, Bytes: m.Bytes,
		Hold: backupreport.HoldName(c.full.ID, c.frequent), HoldExpires: c.heldUntil,
	}
	for _, f := range m.OwnFiles() {
		a.StoredBytes += uint64(f.Size)
	}
	return a
}
