package backup

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
)

// State is the condition of a backup, as far as a listing of its files shows.
type State string

// The states of a backup.
const (
	// Complete means that the manifest is intact, and all files have their sizes.
	Complete State = "complete"
	// Incomplete means that the backup is running or was interrupted.
	Incomplete State = "incomplete"
	// Unusable means that a file is damaged, missing or unreadable, or that the format is of a
	// later release.
	Unusable State = "unusable"
)

// Entry is a backup at a URL, with its layers if it begins a chain.
// Without a readable manifest, its Info has only ID, Time and StoredBytes.
type Entry struct {
	Info
	State State
	Err   error // why it is unusable

	Layers     int
	LayerBytes uint64 // of their files

	// Changes counts the changes in the layers. It is nil without layers, and if an earlier release
	// has written some of them. Keys and Bytes are those of the full backup.
	Changes *uint64

	// Restorable lists the times at which all transactional keys can be restored, in order. In a chain
	// that lacks a file, they end before it.
	Restorable []Period

	survey          layer.Survey
	modified        time.Time // of its newest file
	manifestMissing bool
	hasLayers       bool // by the names of its files
}

// series identifies the backups that replace each other: those of one cluster, keyspace and prefix.
type series struct {
	cluster    uint64
	prefix     string
	keyspace   string
	keyspaceID uint32 // a new keyspace may have the name of a dropped one
}

func (e Entry) series() series {
	return series{e.ClusterID, string(e.Prefix), e.Keyspace, e.KeyspaceID}
}

func (e Entry) hasManifest() bool { return e.Kind != "" }

// start returns the timestamp of the full backup. The id has only its millisecond, which many
// backups share while the cluster's timestamps are ahead of the clock. One without a readable
// manifest counts as the last of these, so that no older one is taken for the newest.
func (e Entry) start() uint64 { return cmp.Or(e.Timestamp, uint64(client.TimestampOf(e.Time))) }

// end returns the latest timestamp that the backup has or had.
func (e Entry) end() uint64 { return cmp.Or(e.survey.End, e.start()) }

// mayEndLater reports whether the backup is a chain whose last layer could not be read.
func (e Entry) mayEndLater() bool { return e.hasLayers && !e.survey.EndKnown }

// isNewerThan compares the ends of two backups. If that of e is unknown, the times of their files
// count too.
func (e Entry) isNewerThan(other Entry) bool {
	return e.end() > other.end() || e.mayEndLater() && e.modified.After(other.modified)
}

// newestFirst returns a copy of a listing in the reverse order of the backups' ends.
func newestFirst(entries []Entry) []Entry {
	sorted := slices.SortedStableFunc(slices.Values(entries), func(a, b Entry) int { return cmp.Compare(a.end(), b.end()) })
	slices.Reverse(sorted)
	return sorted
}

// List returns the backups at a URL, the oldest first. It reads only their manifests, and that of
// the last layer of each chain. A backup that cannot be read is [Unusable], unless that is true of
// all, which is an error.
func List(ctx context.Context, url string) ([]Entry, error) {
	b, err := bucket.Open(ctx, url)
	if err != nil {
		return nil, err
	}
	return list(ctx, b)
}

func listIDs(ctx context.Context, b bucket.Bucket) ([]string, error) {
	objects, dirs, err := b.List(ctx, "")
	if slices.ContainsFunc(objects, func(o bucket.Object) bool { return fileForm.MatchString(o.Name) }) {
		return nil, problem.Invalid("the directory above it", "%s is the directory of a single backup", b)
	}
	return slices.DeleteFunc(dirs, func(id string) bool { return !idForm.MatchString(id) }), err
}

func list(ctx context.Context, b bucket.Bucket) ([]Entry, error) {
	ids, err := listIDs(ctx, b)
	if err != nil {
		return nil, err
	}
	entries := make([]Entry, len(ids))
	err = Options{}.each(ctx, len(ids), func(ctx context.Context, i int) (err error) {
		entries[i], err = folder{b, ids[i]}.entry(ctx)
		if err != nil { // the service may keep failing for this backup alone
			entries[i].State, entries[i].Err = Unusable, unreadable{err}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	entries = slices.DeleteFunc(entries, func(e Entry) bool { return e.ID == "" })
	slices.SortStableFunc(entries, func(a, b Entry) int { return cmp.Compare(a.start(), b.start()) })

	if len(entries) > 0 && !slices.ContainsFunc(entries, func(e Entry) bool { return !isUnreadable(e.Err) }) {
		return nil, entries[len(entries)-1].Err
	}
	return entries, nil
}

// entry returns the zero Entry if the folder has no file of a backup. It fails only if the
// service is unavailable, or ctx has ended.
func (d folder) entry(ctx context.Context) (Entry, error) {
	e := Entry{Info: Info{ID: d.id}, State: Incomplete}
	e.Time, _ = time.Parse(idTime, d.id[:len(idTime)]) // an impossible date is only shown

	found, err := d.list(ctx)
	switch {
	case isUnreadable(err):
		e.State, e.Err = Unusable, err
		return e, nil
	case err != nil:
		return e, err
	case len(found) == 0:
		return Entry{}, nil
	}

	onlyRows := true
	for name, o := range found {
		e.hasLayers = e.hasLayers || strings.HasPrefix(name, "layer-")
		e.StoredBytes += uint64(o.Size)
		onlyRows = onlyRows && strings.HasPrefix(name, "rows-")
		if o.Modified.After(e.modified) {
			e.modified = o.Modified
		}
	}
	e.manifestMissing = !found.has(manifestName)
	switch {
	case onlyRows:
		return e, nil
	case e.manifestMissing:
		// The index is written just before the manifest. So the manifest was probably lost, and the
		// backup must not be passed over in silence.
		e.State, e.Err = Unusable, d.Damaged(manifestName, "is missing; if the backup failed at its end, the same command completes it")
		return e, nil
	}
	m, err := d.manifest(ctx)
	if err == nil {
		err = e.describe(ctx, d, m, found)
	}
	if isUnusable(err) {
		e.State, e.Err = Unusable, err
		return e, nil
	}
	e.State = Complete
	return e, err
}

// describe fills in what a manifest says, and returns the first fault that the listing shows.
func (e *Entry) describe(ctx context.Context, d folder, m *manifest, found contents) (err error) {
	if e.survey, err = d.chain(m, nil).Survey(ctx, found); err != nil {
		return err
	}
	e.Info, e.Layers, e.LayerBytes = m.Info, e.survey.Layers, e.survey.Bytes
	if last := e.survey.Last; last != nil {
		e.Changes = last.ChainChanges
	}
	if err := d.requireFiles(found, m.files()); err != nil || m.Kind == kind.Raw {
		return err
	}
	for from, to := range e.survey.Last.Gaps.Around(m.Timestamp, e.survey.Last.UpTo) {
		e.Restorable = append(e.Restorable, Period{timeOf(from), timeOf(to), from, to})
	}
	return e.survey.Fault
}

func (o Options) noteUnfinished(e Entry) {
	if e.survey.Unfinished {
		o.notef("chain %s ends at %s: its next layer is being written, was interrupted, or has lost the file %s", e.ID, showTime(e.end()), layer.Name(e.Layers+1))
	}
}

// isUnusable reports whether err means that a file is damaged, unreadable, or of a later release.
func isUnusable(err error) bool { return isDamage(err) || isUnreadable(err) || problem.IsNotMet(err) }

// Latest stands for the newest backup in place of an id. A chain is as new as its last layer.
const Latest = "latest"

// find returns the backup with an id, or the newest that is not incomplete for Latest.
func find(b bucket.Bucket, entries []Entry, id string) (Entry, error) {
	sorted := newestFirst(entries)
	for _, e := range sorted {
		switch {
		case e.ID == id && e.State == Incomplete:
			return e, incomplete(e)
		case e.ID == id:
			return e, nil
		case id == Latest && e.State != Incomplete:
			if i := slices.IndexFunc(sorted, func(c Entry) bool { return c.State == Unusable && c.isNewerThan(e) }); i >= 0 {
				return sorted[i], nil
			}
			return e, nil
		}
	}

	const advice = "flotilla backup list with this URL"
	switch {
	case id != Latest && !idForm.MatchString(id): // it may be a secret key that was meant for --identity
		return Entry{}, problem.Invalid(advice, "an id is latest, or looks like 20260131T020000.123Z-9f3c2a1b")
	case id != Latest:
		return Entry{}, problem.Because(ErrNotFound, advice, "%s has no backup %q", b, id)
	case len(entries) > 0:
		return Entry{}, incomplete(entries[len(entries)-1])
	}
	return Entry{}, noBackups(b)
}

func noBackups(b bucket.Bucket) error {
	return problem.Because(ErrNotFound, "the URL that flotilla backup create was given", "%s has no backups", b)
}

func incomplete(e Entry) error {
	return problem.Because(ErrNotFound, "its flotilla backup create again, which continues it", "backup %s is incomplete: %s/%s is not written yet", e.ID, e.ID, manifestName)
}

// CheckURL returns an error if url is not the address of a directory or an S3 bucket. It contacts
// no service, so the place need not exist.
func CheckURL(url string) error { return bucket.Check(url) }
