package layer

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"filippo.io/age"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/backup/internal/seal"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/internal/keyspace"
)

// A file of changes ends once it has one of these sizes.
const (
	fileStoredBytes = 8 << 20
	filePlainBytes  = 64 << 20
)

// maxFiles keeps a manifest below seal.MaxFileBytes.
const maxFiles = 200_000

// Writer adds layers to a chain, in the memory of one file. It adds none after an error.
type Writer struct {
	Last *Manifest // of the last durable layer

	// These go into the next manifests.
	HoldSeconds  float64
	RawKeyspaces []uint32
	Settings     map[string]json.RawMessage

	folder    Folder
	follower  string
	sealer    seal.Sealer
	fileBytes int

	next    Manifest
	written int // to the open file; 0 if there is none
	encoded []byte

	err     error // the first
	inDoubt bool  // the write of the next manifest has failed, and may still take effect
}

// NewWriter returns a writer of the layers after last.
func NewWriter(d Folder, last *Manifest, recipients []age.Recipient, follower string) *Writer {
	w := &Writer{folder: d, follower: follower, sealer: seal.Sealer{Recipients: recipients}, fileBytes: filePlainBytes}
	w.RawKeyspaces = last.RawKeyspaces
	w.beginAfter(last)
	return w
}

func (w *Writer) beginAfter(last *Manifest) {
	m := *last
	m.Number, m.Previous, m.After, m.Follower = last.Number+1, last.Hash, last.UpTo, w.follower
	m.Changes, m.Bytes, m.Files, m.Dropped = 0, 0, nil, nil
	w.Last, w.next = last, m
}

// Add adds a change to the next layer. Its time may be after the layer's end.
func (w *Writer) Add(ctx context.Context, c Change) error {
	if w.err == nil {
		w.err = w.add(ctx, c)
	}
	return w.err
}

func (w *Writer) add(ctx context.Context, c Change) error {
	if !c.valid() {
		return fmt.Errorf("a backup cannot hold a change with a key of %d bytes and a value of %d bytes", len(c.Key), len(c.Value))
	}
	if w.encoded = w.encoded[:0]; w.written == 0 {
		if err := w.sealer.Begin(); err != nil {
			return err
		}
		w.encoded = append(w.encoded, changesHead...)
	}
	w.encoded = c.appendTo(w.encoded)
	if _, err := w.sealer.Write(w.encoded); err != nil {
		return err
	}
	w.written += len(w.encoded)
	w.next.Changes++
	w.next.Deadlines = w.next.Deadlines || c.Deadline != 0
	w.next.CompressedEtcd = w.next.CompressedEtcd || c.Kind == Put && etcdrow.MarksCompression(c.Key, c.Value)
	w.next.Bytes += uint64(len(c.Key) + len(c.Value))
	w.next.Gaps = w.next.Gaps.With(c.Gap())
	if w.written < w.fileBytes && w.sealer.Stored.Len() < fileStoredBytes {
		return nil
	}
	return w.endFile(ctx)
}

func (w *Writer) endFile(ctx context.Context) error {
	if w.written == 0 {
		return nil
	}
	if len(w.next.Files) == maxFiles {
		return errcode.New(errcode.FailedPrecondition, "the changes need more files than a layer can have: begin a new chain")
	}
	stored, err := w.sealer.End()
	if err != nil {
		return err
	}
	f, err := w.folder.Put(ctx, numbered("changes", w.next.Number), stored)
	w.next.Files, w.written = append(w.next.Files, f), 0
	return err
}

// Restorable reports whether none of the resets so far has a time in its gap.
func (w *Writer) Restorable(at uint64) bool { return !w.next.Gaps.Contains(at) }

// Commit makes the layer durable, with a catalog that was read after upTo, or nil if the chain keeps
// none. The error matches fs.ErrExist if another writer was first.
// REQUIRES: all changes up to that time have been added.
func (w *Writer) Commit(ctx context.Context, upTo uint64, catalog *keyspace.Catalog) error {
	if upTo <= w.Last.UpTo {
		return errcode.New(errcode.FailedPrecondition, "a layer must end after the previous one")
	}
	if w.err == nil {
		w.err = w.commit(ctx, upTo, catalog)
	}
	return w.err
}

func (w *Writer) commit(ctx context.Context, upTo uint64, catalog *keyspace.Catalog) error {
	w.next.UpTo, w.next.HoldSeconds, w.next.RawKeyspaces = upTo, w.HoldSeconds, w.RawKeyspaces
	w.next.Settings = w.Settings
	if err := w.endFile(ctx); err != nil {
		return err
	}
	if err := w.putCatalog(ctx, catalog); err != nil {
		return err
	}

	// Nobody could restore the layer if files were removed meanwhile.
	if err := requireManifest(ctx, w.folder, w.Last); err != nil {
		return err
	}
	if err := checkFiles(ctx, w.folder, w.next.OwnFiles()); err != nil {
		return err
	}

	m, counted := w.next, make(map[string]bool)
	for _, f := range m.OwnFiles() {
		if !counted[f.Name] { // equal files have one name
			counted[f.Name], m.ChainFiles, m.ChainBytes = true, m.ChainFiles+1, m.ChainBytes+uint64(f.Size)
		}
	}
	if w.Last.Number == 0 {
		m.ChainChanges = new(m.Changes)
	} else if earlier := w.Last.ChainChanges; earlier != nil {
		m.ChainChanges = new(*earlier + m.Changes)
	}

	text := m.encode()
	if err := w.folder.Create(ctx, Name(m.Number), text); err != nil {
		w.inDoubt = true
		return err
	}
	m.Hash = seal.Hash(text)
	w.beginAfter(&m)
	return nil
}

// Usable reports whether no write has failed.
func (w *Writer) Usable() bool { return w.err == nil }

// Taken reports whether the next layer exists already.
func (w *Writer) Taken(ctx context.Context) bool {
	_, err := w.folder.Get(ctx, Name(w.next.Number), seal.MaxFileBytes)
	return err == nil
}

// Abandon returns the files that can be removed when the writer gives up its open layer, given the
// leftovers of earlier attempts at it. It returns none unless it is sure that the layer is absent.
func (w *Writer) Abandon(ctx context.Context, leftovers []string) []string {
	unused := slices.Clone(leftovers)
	for _, f := range w.next.OwnFiles() {
		unused = slices.DeleteFunc(unused, func(name string) bool { return name == f.Name })
		if !w.inDoubt {
			unused = append(unused, f.Name)
		}
	}
	if len(unused) == 0 {
		return nil
	}
	if _, err := w.folder.Get(ctx, Name(w.next.Number), seal.MaxFileBytes); !isDamage(err) {
		return nil
	}
	return unused
}

func (w *Writer) putCatalog(ctx context.Context, c *keyspace.Catalog) error {
	m := &w.next
	if c == nil || c.Revision == m.CatalogRevision {
		return nil
	}

	// The last changes of a keyspace may have been deleted with it. Only its tombstone says when.
	for _, id := range m.KeyspaceIDs {
		if !area.Exists(c.WithID(id)) {
			m.Dropped = append(m.Dropped, Drop{id, DropTime(c, id, m.After, m.UpTo)})
			m.Gaps = m.Gaps.With(m.DropGap(id))
		}
	}

	c = area.Lasting(c, nil)
	m.CatalogRevision, m.KeyspaceIDs = c.Revision, KeyspaceIDs(c)
	m.KeyspaceKinds = m.KeyspaceKinds || area.HasKinds(c)
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	stored, err := w.sealer.Seal(text)
	if err == nil {
		m.Catalog, err = w.folder.Put(ctx, numbered("catalog", m.Number), stored)
	}
	return err
}
