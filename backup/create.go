package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"filippo.io/age"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/internal/bulk"
	"github.com/flotillakv/flotilla/internal/journal"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

// DefaultHold is how long an interrupted backup can be continued, unless CreateOptions say otherwise.
const DefaultHold = time.Hour

// CreateOptions configure Create. The zero value copies all keys, without encryption.
type CreateOptions struct {
	Options

	// Prefix selects the keys to copy. It is stored without encryption.
	Prefix []byte

	// Recipients are public keys of age. If there are any, only their secret keys open the backup.
	Recipients []string

	// HoldFor is how long the backup can be continued after an interruption. A transactional cluster
	// keeps its old versions for that long. A later call starts a new backup.
	HoldFor time.Duration
}

// record is an entry of a backup's journal. The first has the plan, and each other a piece.
type record struct {
	Written time.Time
	Plan    *plan  `json:",omitempty"`
	Piece   *piece `json:",omitempty"`
}

// plan is what all runs of one backup share.
type plan struct {
	ID        string
	Timestamp client.Timestamp
	Spans     []span
}

// holdName returns the name of a backup's service safe point, from the random end of its id.
func holdName(id string) string { return "backup-" + id[max(0, len(id)-8):] }

// creation is one run of Create.
type creation struct {
	CreateOptions
	*connection
	plan
	folder
	recipients []age.Recipient
	journal    *journal.Journal[record]
	hold       *bulk.Hold // nil for raw keys
	pieces     [][]piece  // of each span
}

// Create adds a backup of a running cluster to a URL, or continues one that was interrupted.
func Create(ctx context.Context, cluster Cluster, url string, o CreateOptions) (_ Info, err error) {
	c := &creation{CreateOptions: o}
	c.HoldFor = cmp.Or(max(o.HoldFor, 0), DefaultHold)
	if c.recipients, err = parseRecipients(o.Recipients); err != nil {
		return Info{}, err
	}
	if c.bucket, err = bucket.Open(ctx, url); err != nil {
		return Info{}, err
	}
	if c.connection, err = cluster.connect(ctx); err != nil {
		return Info{}, err
	}
	defer c.close()
	var earlier []record
	c.journal, earlier, err = journal.Open[record](o.StateDir, "backup",
		c.Scheduler.ClusterID(), c.Transactional, c.bucket.String(), fmt.Sprintf("%x", o.Prefix), slices.Sorted(slices.Values(o.Recipients)))
	if err != nil {
		return Info{}, err
	}
	defer c.journal.Close()

	m, err := c.run(ctx, earlier)
	if err != nil {
		c.pause(ctx)
		return Info{}, err
	}
	c.release(ctx)
	report := scheduler.BackupReport{ID: m.ID, Time: m.Time, Partial: len(m.Prefix) > 0, Keys: m.Keys, Bytes: m.Bytes}
	if err := c.Scheduler.ReportBackup(ctx, report); err != nil {
		o.notef("the backup is complete, but the scheduler has not recorded it: %v", err)
	}
	return m.Info, c.journal.Reset()
}

func (c *creation) run(ctx context.Context, earlier []record) (*manifest, error) {
	if len(earlier) > 0 && earlier[0].Plan != nil {
		if m, err := c.resume(ctx, earlier); m != nil || err != nil {
			return m, err
		}
	}
	if c.pieces == nil {
		if err := c.begin(ctx); err != nil {
			return nil, err
		}
	}
	if err := c.copy(ctx); err != nil {
		return nil, err
	}
	return c.finish(ctx)
}

func (c *creation) begin(ctx context.Context) (err error) {
	if _, _, err := c.bucket.List(ctx, ""); err != nil { // a wrong address fails before any work
		return err
	}
	if c.Spans, err = c.spans(ctx, c.Prefix, 8*c.parallel()); err != nil {
		return err
	}
	random := make([]byte, 4)
	_, _ = rand.Read(random) // it never fails
	suffix := fmt.Sprintf("-%x", random)
	if !c.Transactional {
		c.Timestamp, err = c.Now(ctx)
	} else if c.hold, err = c.Hold(ctx, holdName(suffix), 0, c.HoldFor); err == nil {
		c.Timestamp = c.hold.At
	}
	if err != nil {
		return err
	}
	c.ID = c.Timestamp.Time().UTC().Format(idTime) + suffix
	c.id, c.pieces = c.ID, make([][]piece, len(c.Spans))
	if err := c.journal.Reset(); err != nil {
		return err
	}
	return c.journal.Append(record{Written: time.Now(), Plan: &c.plan})
}

// resume takes over the work of earlier runs, and sets c.pieces. It returns the manifest if they
// have got that far. If it cannot continue, it removes what they have left.
func (c *creation) resume(ctx context.Context, earlier []record) (*manifest, error) {
	c.plan = *earlier[0].Plan
	c.id = c.ID
	found, err := c.list(ctx)
	if err != nil {
		return nil, err
	}
	idle := time.Since(earlier[len(earlier)-1].Written)
	if found.has(manifestName) {
		if idle > c.HoldFor {
			return nil, nil
		}
		return c.manifest(ctx)
	}
	pieces, files := make([][]piece, len(c.Spans)), []file{}
	for _, r := range earlier[1:] {
		if p := r.Piece; p != nil && uint(p.Span) < uint(len(pieces)) {
			if pieces[p.Span] = append(pieces[p.Span], *p); p.Keys > 0 {
				files = append(files, p.File)
			}
		}
	}
	obstacle := c.requireFiles(found, files)
	if idle > c.HoldFor {
		obstacle = fmt.Errorf("it was interrupted %v ago", idle.Round(time.Second))
	}
	if obstacle == nil && c.Transactional {
		if c.hold, err = c.Hold(ctx, holdName(c.ID), c.Timestamp, c.HoldFor); errors.Is(err, client.ErrTooOld) {
			obstacle = errors.New("garbage collection has passed its time")
		} else if err != nil {
			return nil, err
		}
	}
	if obstacle != nil {
		c.notef("starting a new backup, because %s cannot be continued: %v", c.ID, obstacle)
		c.release(ctx)
		c.removeLeftovers(ctx, found)
		return nil, nil
	}
	c.notef("continuing backup %s; %d of its files are written", c.ID, len(files))
	c.pieces = pieces
	return nil, c.journal.Append(record{Written: time.Now()})
}

// pause leaves a failed run so that the next can continue, unless it has no work to pass on.
func (c *creation) pause(ctx context.Context) {
	switch {
	case c.pieces != nil && !slices.ContainsFunc(c.pieces, func(p []piece) bool { return len(p) > 0 }):
		_ = c.journal.Reset() // the next run would fail to take the hold, and begin again as well
		c.release(ctx)
	case c.hold != nil:
		c.hold.Leave()
	}
}

func (c *creation) release(ctx context.Context) {
	if c.hold != nil {
		c.hold.Leave()
	}
	if c.Transactional {
		c.Release(ctx, holdName(c.ID))
	}
}

// removeLeftovers deletes files that no manifest will list. A job need not have that right.
func (c *creation) removeLeftovers(ctx context.Context, files contents) {
	if err := c.remove(ctx, slices.Collect(maps.Keys(files))); err != nil {
		c.notef("files of an interrupted run remain: %v", err)
	}
}

// finish writes the index and the manifest.
func (c *creation) finish(ctx context.Context) (_ *manifest, err error) {
	m, x := c.describe()
	if m.Settings, err = c.storedSettings(ctx); err != nil {
		return nil, fmt.Errorf("read the cluster's settings: %w", err)
	}
	if c.hold != nil { // a store that serves reads behind the safe point may have returned too few rows
		if err := c.hold.Renew(ctx); err != nil {
			return nil, err
		}
	}
	sealed, err := x.seal(&sealer{recipients: c.recipients})
	if err != nil {
		return nil, err
	}
	if m.Index, err = c.put(ctx, "index", sealed); err != nil {
		return nil, err
	}
	found, err := c.list(ctx)
	if err == nil {
		err = c.requireFiles(found, m.files())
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
	return m, c.bucket.Create(ctx, c.path(manifestName), text)
}

// describe returns the manifest and the index of the pieces.
func (c *creation) describe() (*manifest, *index) {
	m := &manifest{Info: Info{
		ID: c.ID, ClusterID: c.Scheduler.ClusterID(), Kind: kind.Raw, Prefix: c.Prefix,
		Timestamp: uint64(c.Timestamp), Time: c.Timestamp.Time().UTC(), Encrypted: len(c.recipients) > 0,
	}}
	if c.Transactional {
		m.Kind = kind.Transactional
	}
	x := new(index)
	var last []byte
	for _, p := range slices.Concat(c.pieces...) {
		if p.Keys == 0 {
			continue
		}
		from := c.Prefix
		if last != nil {
			from = separator(last, p.First)
		}
		m.Rows, m.Keys, m.Bytes = append(m.Rows, p.File), m.Keys+p.Keys, m.Bytes+p.Bytes
		x.Parts, x.LongestKey, last = append(x.Parts, part{from, p.summary}), max(x.LongestKey, p.LongestKey), p.Last
	}
	return m, x
}

// separator returns the shortest prefix of b that is greater than a. REQUIRES: a < b.
func separator(a, b []byte) []byte {
	n := 0
	for n < len(a) && a[n] == b[n] {
		n++
	}
	return b[:n+1]
}
