package snap

import (
	"context"
	"io"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// Source is the input of Build.
type Source struct {
	Header
	Start, End []byte // of the region; Options.Ranges makes engine keys of them
	// View is the engine as of Header.Index, taken between two apply batches. Build
	// closes it, whatever happens.
	View engine.Snapshot
	// EstimatedBytes is the expected file size, for the space check and Status; 0 if unknown.
	EstimatedBytes int64
}

// syncEvery is the number of bytes between background syncs: one big sync at the end
// would hold up the syncs of the raft log.
const syncEvery = 1 << 20

// Build writes a region's data to a file, and blocks until it is done. It returns
// ErrBuilding if a build of the region is running, and *Busy at the concurrency limit.
// An existing file with the same key is reused.
func (m *Manager) Build(ctx context.Context, s Source) (_ *Handle, err error) {
	closeView := sync.OnceFunc(s.View.Close)
	defer closeView()
	defer func() { m.failed(Building, s.Region, 0, err) }()
	ranges := m.opts.Ranges(s.Start, s.End)
	if err := validateRanges(ranges); err != nil {
		return nil, errors.Wrapf(err, "build snapshot of %s", s.Key)
	}
	if h := m.findExact(s.Key); h != nil {
		return h, nil
	}
	if err := m.space(s.Region, s.EstimatedBytes); err != nil {
		return nil, err
	}
	ctx, t, name, err := m.beginBuild(ctx, s)
	if err != nil {
		return nil, err
	}
	t.takenUp()
	defer func() {
		m.mu.Lock()
		delete(m.building, s.Region)
		m.mu.Unlock()
		t.end(err)
	}()

	manifest, err := m.buildFile(ctx, t, name, func(w io.Writer) (Manifest, error) {
		defer closeView() // the remaining steps need no view
		return writeRows(newWriter(w, s.Header), s.View, ranges)
	})
	if err != nil {
		m.remove(name + tempSuffix)
		m.remove(name)
		return nil, outOfSpace(err, max(0, s.EstimatedBytes-t.progress()))
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.env.Now()
	f := &file{name: name, kind: builtFile, header: s.Header, manifest: manifest, made: now, idleSince: now}
	if err = context.Cause(ctx); err != nil { // DropRegion came while the last sync ran
		m.garbage = append(m.garbage, f.name)
		return nil, err
	}
	return m.addBuilt(f), nil
}

func (m *Manager) findExact(key Key) *Handle {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, f := range m.built[key.Region] {
		if f.header.Key == key && !m.closed {
			return m.use(f)
		}
	}
	return nil
}

func (m *Manager) beginBuild(ctx context.Context, s Source) (context.Context, *transfer, string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, under := m.building[s.Region]; under {
		return nil, nil, "", ErrBuilding
	}
	if err := m.admit(Building); err != nil {
		return nil, nil, "", err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	m.building[s.Region] = s.EstimatedBytes
	return ctx, m.list(Building, s.Key, 0, s.EstimatedBytes, cancel), m.newName(builtFile, s.Key), nil
}

// buildFile writes under a temporary name, syncs, renames and syncs the directory.
func (m *Manager) buildFile(ctx context.Context, t *transfer, name string,
	fill func(io.Writer) (Manifest, error),
) (Manifest, error) {
	temp := m.path(name + tempSuffix)
	f, err := m.fs.Create(temp, category)
	if err != nil {
		return Manifest{}, errors.Wrapf(err, "create snapshot %s", name)
	}
	out := &countedWriter{
		out: vfs.NewSyncingFile(f, vfs.SyncingFileOptions{NoSyncOnClose: true, BytesPerSync: syncEvery}),
		max: m.opts.Config.MaxBytes,
		wrote: func(n int) error {
			t.moved(n)
			return m.pacers[Building].Wait(ctx, n)
		},
	}
	manifest, err := fill(out)
	if err == nil {
		err = errors.Wrapf(f.Sync(), "sync snapshot %s", name)
	}
	if closeErr := f.Close(); err == nil {
		err = errors.Wrapf(closeErr, "close snapshot %s", name)
	}
	if err != nil {
		return Manifest{}, err
	}
	return manifest, m.publish(name)
}

// publish gives a synced temporary file its name, durably.
func (m *Manager) publish(name string) error {
	if err := m.fs.Rename(m.path(name+tempSuffix), m.path(name)); err != nil {
		return errors.Wrapf(err, "rename snapshot %s", name)
	}
	return m.syncDir(m.opts.Dir)
}

func writeRows(w *writer, view engine.Snapshot, ranges []engine.Range) (Manifest, error) {
	for _, r := range ranges {
		if err := w.beginSection(r); err != nil {
			return Manifest{}, err
		}
		if err := writeRange(w, view, r); err != nil {
			return Manifest{}, err
		}
		if err := w.endSection(); err != nil {
			return Manifest{}, err
		}
	}
	return w.end()
}

func writeRange(w *writer, view engine.Snapshot, r engine.Range) (err error) {
	it := view.Iterator(r.CF, engine.IterOptions{Lower: r.From, Upper: r.To})
	defer func() {
		if closeErr := it.Close(); err == nil {
			err = errors.Wrapf(closeErr, "read %s", r.CF)
		}
	}()
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		if err != nil {
			return errors.Wrapf(err, "read %s", r.CF)
		}
		if err := w.row(it.Key(), value); err != nil {
			return err
		}
	}
	if err = it.Err(); err == nil { // the receiver would lack the rows that damage has hidden
		err = engine.Verify(view, r.CF, r.From, r.To)
	}
	return errors.Wrapf(err, "read %s", r.CF)
}

// countedWriter bounds a file and reports each write.
type countedWriter struct {
	out      io.Writer
	max, had int64
	wrote    func(n int) error
}

func (c *countedWriter) Write(b []byte) (int, error) {
	if c.had += int64(len(b)); c.had > c.max {
		return 0, &TooLarge{What: "snapshot", Bytes: c.had, Max: c.max}
	}
	n, err := c.out.Write(b)
	if err != nil {
		return n, errors.Wrap(err, "write snapshot")
	}
	return n, c.wrote(n)
}
