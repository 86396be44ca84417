package backup

import (
	"bytes"
	"cmp"
	"context"
	"iter"
	"os"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/layer"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/overlay"
)

// SnapshotOptions configure OpenSnapshot. StateDir must exist, and defaults to that of temporary files.
type SnapshotOptions struct {
	Options

	// These select the backup and the time, and decrypt the files, as in [RestoreOptions].
	ID          string
	At          time.Time
	AtTimestamp uint64
	Identities  []string

	// Keyspace and Prefix select the keys. At least one must be set. Without a keyspace, the prefix
	// applies to the keys of V1 clients.
	Keyspace string
	Prefix   []byte
}

// Snapshot reads the transactional keys that a backup has of one moment. It needs no cluster.
type Snapshot struct {
	Backup    Info
	Timestamp uint64
	Etcd      bool // the keyspace is for etcd's API, so its rows have an internal format

	source  *restoration
	changes *overlay.Builder
	hidden  []byte // the keyspace's own prefix
}

// OpenSnapshot verifies the files that the selected keys need. It fails unless the backup has all of
// these keys, so a key that the snapshot lacks did not exist. The caller must call Close.
func OpenSnapshot(ctx context.Context, url string, o SnapshotOptions) (*Snapshot, error) {
	switch {
	case !o.At.IsZero() && o.AtTimestamp != 0:
		return nil, problem.Invalid("one of them", "both a time and a timestamp are given")
	case o.Keyspace == "" && len(o.Prefix) == 0:
		return nil, problem.Invalid("at least one of them", "neither a keyspace nor a prefix is given")
	}

	s := &Snapshot{
		source: &restoration{RestoreOptions: RestoreOptions{
			Options: o.Options, ID: o.ID, At: o.At, AtTimestamp: o.AtTimestamp, Identities: o.Identities,
			FromKeyspace: o.Keyspace, Prefix: o.Prefix,
			AllowGaps: o.AtTimestamp != 0 || !o.At.IsZero(), // open rejects them, with its own advice
		}},
		changes: overlay.NewBuilder(cmp.Or(o.StateDir, os.TempDir()), sortBytes),
	}
	if err := s.open(ctx, url); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

func (s *Snapshot) open(ctx context.Context, url string) error {
	b, err := bucket.Open(ctx, url)
	if err != nil {
		return err
	}
	r := s.source
	if err := r.open(ctx, b); err != nil {
		return err
	}

	full := r.backup
	if r.at == full.Timestamp {
		_, err = s.selectAreas(ctx, full, nil)
	} else {
		err = r.addLayers(ctx, s.changes, s.selectAreas)
	}
	if err != nil {
		return err
	}

	if err := r.checkDeletions(full); err != nil {
		return err
	}
	if len(r.missing) > 0 {
		return problem.Because(ErrNotRestorable, "--at with a time that flotilla backup list shows",
			"the backup lacks keys of %s, because they were deleted with their history before it had copied them", showTime(r.at))
	}

	s.Backup, s.Timestamp = r.backup.Info, r.at
	return r.verifyFiles(ctx, full, nil)
}

// selectAreas is a selector.
func (s *Snapshot) selectAreas(context.Context, *reader, *layer.Manifest) (area.List, error) {
	r, b := s.source, s.source.backup
	k := b.Catalog.Named(r.FromKeyspace)
	switch {
	case b.Keyspace != "" && b.Keyspace != r.FromKeyspace:
		return nil, problem.Because(ErrNotFound, "that --keyspace, or another backup", "backup %s has only keyspace %q", b.ID, b.Keyspace)
	case r.FromKeyspace == "":
		r.selected = b.areas.OfV1().Clip(keyspace.PrefixRange(r.Prefix))
	case !area.Exists(k) || b.Keyspace == "" && len(b.Prefix) > 0:
		return nil, problem.Because(ErrNotFound, "another --at or --id", "backup %s has no keyspace %q at %s", b.ID, r.FromKeyspace, showTime(r.at))
	default:
		r.selected, s.Etcd = area.OfKeyspace(&b.Catalog, k, r.Prefix), k.Etcd()
	}
	if !bytes.HasPrefix(r.Prefix, b.Prefix) {
		return nil, problem.Invalid("a --prefix that begins with it", "backup %s has only the keys with the prefix %q", b.ID, b.Prefix)
	}

	r.selected = slices.DeleteFunc(r.selected, func(a area.Area) bool { return !a.Transactional })
	if len(r.selected) == 0 {
		return nil, problem.Because(ErrWrongKind, "flotilla restore", "the selected keys of backup %s are not transactional", b.ID)
	}
	if r.FromKeyspace != "" {
		s.hidden = bytes.TrimSuffix(r.selected[0].Start, r.Prefix)
	}
	return r.selected, nil
}

// Entries returns the selected keys in [from, to) in order, as the clients of their keyspace see them.
// An empty to is no bound. Keys whose deadlines have passed are included. An error is the last element.
func (s *Snapshot) Entries(ctx context.Context, from, to []byte) iter.Seq2[client.Entry, error] {
	scan := orderedScan{backup: s.source.backup, areas: s.source.selected, prefix: s.hidden, files: s.source.parallel()}
	return scan.entries(ctx, from, to)
}

// Close removes the temporary files.
func (s *Snapshot) Close() { s.changes.Close() }
