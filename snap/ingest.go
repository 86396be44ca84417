package snap

import (
	"cmp"
	"context"
	"io"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

// Install holds the parameters of Ingest.
type Install struct {
	Engine engine.Engine

	// Clear lists ranges to empty besides the snapshot's own: those of an older descriptor
	// that was wider, and of regions that the snapshot replaces.
	Clear []engine.Range

	// Mark adds a record of the progress to a batch, so that both become durable together.
	// After a crash, the caller sets Resume to the last recorded progress. The record must
	// always have the same size, at most 4 KiB. If Mark is nil, an interrupted install
	// starts over.
	Mark   func(b *engine.Batch, progress int64)
	Resume int64
}

const (
	ingestBatchBytes = 4 << 20
	ingestBatchOps   = 16 << 10

	// markRoom is kept free for the mark beside a row that fills a batch alone. A longer
	// row is written without it; the next batch has the mark.
	markRoom = 4 << 10

	// clearKeys is how many keys are cleared in one step. Between steps other writers get
	// their turn, and a cancelled install ends.
	clearKeys = 64 << 10
)

// Ingest installs a snapshot: it verifies the file, empties the ranges and writes the
// rows, in steps that may be repeated. If interrupted by a crash or by its context, it
// leaves ranges that are neither the old nor the new region. The caller must first
// record the install durably, and then call Ingest until it succeeds.
//
// seq is the engine's sequence number of the last row. The caller must keep the handle
// and its record until seq is durable.
func (m *Manager) Ingest(ctx context.Context, h *Handle, in Install) (seq uint64, err error) {
	manifest := h.f.manifest
	for _, r := range in.Clear {
		if err := validateRange(r); err != nil {
			return 0, errors.Wrapf(err, "install snapshot of %s", h.f.header.Key)
		}
	}
	ctx, t, err := m.begin(ctx, Ingesting, h.f.header.Key, 0, manifest.Bytes)
	if err != nil {
		return 0, err
	}
	defer func() { t.end(err) }()
	checked, err := m.verify(h.f.name, manifest, ctx.Done(), nil)
	if err != nil {
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return 0, err
	}
	if in.Resume < 0 || in.Resume > manifest.Bytes {
		return 0, &Mismatch{Key: h.f.header.Key, What: "progress beyond the end of the file"}
	}
	t.at(in.Resume)
	r, closeFile, err := m.openReader(h.f.name)
	if err != nil {
		return 0, err
	}
	defer closeFile()
	i := &installer{m: m, t: t, in: in, engine: in.Engine, r: r, ends: checked.ends}
	i.setLimits()
	if err := i.run(ctx); err != nil {
		return 0, err
	}
	return i.seq, nil
}

// installer is one run of Ingest.
type installer struct {
	m      *Manager
	t      *transfer
	in     Install
	engine engine.Engine
	r      *reader
	ends   []int64       // where the sections end
	limits engine.Limits // of a batch without its mark
	most   int           // bytes of a batch that the engine takes

	batch engine.Batch
	arena []byte // keys and values of the batch
	seq   uint64
}

func (i *installer) setLimits() {
	i.limits = i.engine.Limits()
	i.most = i.limits.BatchBytes
	i.mark(&i.batch, i.r.size) // only to measure a mark
	i.limits.BatchBytes = min(i.limits.BatchBytes, ingestBatchBytes) - i.batch.Bytes()
	i.limits.BatchOps = min(i.limits.BatchOps, ingestBatchOps) - i.batch.Len()
	i.batch.Reset()
}

func (i *installer) mark(b *engine.Batch, progress int64) {
	if i.in.Mark != nil {
		i.in.Mark(b, progress)
	}
}

func (i *installer) run(ctx context.Context) error {
	i.seq = i.engine.LastSeq()
	if i.in.Resume == 0 {
		for _, r := range i.in.Clear {
			if err := i.clearRange(ctx, r); err != nil {
				return err
			}
		}
		if err := i.flush(ctx, i.r.offset); err != nil {
			return err
		}
	}
	for i.r.nextSection() {
		if err := i.section(ctx); err != nil {
			return err
		}
	}
	if i.r.err != nil {
		return i.r.err
	}
	return i.flush(ctx, i.r.manifest.Bytes)
}

// clearRange deletes in steps of clearKeys. A range that is empty, as that of a new
// peer, gets no tombstone. An engine without tables has none, and is called all the same,
// so that its followers learn of every snapshot.
func (i *installer) clearRange(ctx context.Context, r engine.Range) error {
	for from := r.From; ; {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		to, some, err := i.clearStep(engine.Range{CF: r.CF, From: from, To: r.To})
		if !i.limits.CanIngest && errors.As(err, new(*engine.Corrupt)) {
			to, err = r.To, nil // the engine may be able to delete rows that it cannot read
		}
		if err != nil || !some && i.limits.CanIngest {
			return err
		}
		if i.seq, err = i.engine.DeleteRange(r.CF, from, to); err != nil {
			return errors.Wrapf(err, "clear %s", r.CF)
		}
		if string(to) == string(r.To) {
			return nil
		}
		from = to
	}
}

// clearStep finds where the next deletion ends, and whether there is anything to
// delete.
func (i *installer) clearStep(r engine.Range) (to []byte, some bool, err error) {
	view := i.engine.Snapshot()
	defer view.Close()
	it := view.Iterator(r.CF, engine.IterOptions{Lower: r.From, Upper: r.To, KeyOnly: true})
	defer func() {
		if closeErr := it.Close(); err == nil {
			err = errors.Wrapf(closeErr, "clear %s", r.CF)
		}
	}()
	n := 0
	for ok := it.First(); ok; ok = it.Next() {
		if n == clearKeys {
			return append([]byte(nil), it.Key()...), true, nil
		}
		n++
	}
	return r.To, n > 0, errors.Wrapf(it.Err(), "clear %s", r.CF)
}

// section replaces the contents of one family's range with the section's rows.
func (i *installer) section(ctx context.Context) error {
	if i.ends[len(i.r.ranges)-1] <= i.in.Resume {
		return nil // it survived the crash; nextSection skips it
	}
	if i.limits.CanIngest {
		return i.sectionAsTables(ctx)
	}
	// A mark after this offset was written after the range had been cleared.
	if i.r.offset >= i.in.Resume {
		if err := i.clearRange(ctx, i.r.at); err != nil {
			return err
		}
	}
	for i.r.nextRow() {
		if i.r.rowsAt < i.in.Resume {
			continue // it was in a batch that survived the crash
		}
		if err := i.put(ctx); err != nil {
			return err
		}
	}
	return i.r.err
}

// put adds the row to the batch. It writes a full batch first.
func (i *installer) put(ctx context.Context) error {
	n := len(i.r.key) + len(i.r.value)
	if i.batch.Len() > 0 && (i.batch.Len()+1 > i.limits.BatchOps || i.batch.Bytes()+n > i.limits.BatchBytes) {
		// If this is the last batch to survive a crash, the install resumes at the row's frame.
		if err := i.flush(ctx, i.r.rowsAt); err != nil {
			return err
		}
	}
	at := len(i.arena)
	i.arena = append(append(i.arena, i.r.key...), i.r.value...)
	row := i.arena[at : at+n : at+n]
	i.batch.Put(i.r.section.CF, row[:len(i.r.key):len(i.r.key)], row[len(i.r.key):])
	return nil
}

// flush writes the batch with the mark.
func (i *installer) flush(ctx context.Context, progress int64) error {
	bytes := i.batch.Bytes()
	if err := i.m.pacers[Ingesting].Wait(ctx, bytes); err != nil {
		return err
	}
	if bytes <= max(i.limits.BatchBytes, i.most-markRoom) {
		i.mark(&i.batch, progress)
	}
	if i.batch.Len() == 0 {
		return nil
	}
	seq, err := i.engine.Write(&i.batch)
	if err != nil {
		return errors.Wrap(err, "install snapshot")
	}
	i.seq = seq
	i.moved()
	i.batch.Reset()
	i.arena = i.arena[:0]
	return nil
}

// moved updates the transfer's progress.
func (i *installer) moved() {
	if n := i.r.offset - i.t.progress(); n > 0 {
		i.t.moved(int(n))
	}
}

// sectionAsTables hands the rows to the engine as they are.
func (i *installer) sectionAsTables(ctx context.Context) error {
	at := i.r.at
	next := func() (key, value []byte, err error) {
		if !i.r.nextRow() {
			return nil, nil, cmp.Or(i.r.err, io.EOF)
		}
		i.moved()
		return i.r.key, i.r.value, i.m.pacers[Ingesting].Wait(ctx, len(i.r.key)+len(i.r.value))
	}
	seq, err := i.engine.IngestRange(ctx, at.CF, at.From, at.To, next)
	if err != nil {
		return errors.Wrapf(err, "install %s", at.CF)
	}
	i.seq = seq
	if i.r.within {
		return errors.Errorf("install %s: the engine did not take all rows", at.CF)
	}
	return i.flush(ctx, i.r.offset)
}
