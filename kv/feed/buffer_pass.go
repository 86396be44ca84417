package feed

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
)

// sendBuffered advances a span from the buffer. If a page cannot be built now, a later step
// continues the pass.
// REQUIRES: !s.needsScan().
func (w *Watch) sendBuffered(ctx context.Context, s *span) error {
	if !s.inPass() {
		if err := w.beginBufferPass(ctx, s); err != nil {
			return err
		}
	}

	for s.inPass() {
		if err := w.flushIfFull(); err != nil {
			return err
		}
		if advanced, err := w.bufferPage(ctx, s); !advanced || err != nil {
			return err
		}
	}
	return nil
}

// beginBufferPass begins a pass up to the resolved time. If nothing has changed, it only raises the
// checkpoint.
func (w *Watch) beginBufferPass(ctx context.Context, s *span) error {
	r, found := w.feed.replica(s)
	if !found {
		return nil
	}

	// Read the locks before the queue. Whatever removed a lock has reached the queue by then.
	resolved, err := w.resolvedTime(ctx, s, r)
	if err != nil {
		return err
	}
	if w.buffer.takeLockRemoved(s) && w.mayBeDeleted(ctx, s) {
		w.buffer.setActive(s, false)
	}

	// The resolved time falls when an old transaction locks a key. The earlier value still holds,
	// because that transaction commits above the closed times that preceded its lock.
	upTo := max(resolved, s.checkpoint)
	changes, nextCommit, active := w.buffer.takeResolved(s, upTo)
	if nextCommit != 0 {
		w.requestClosedTime(r, nextCommit)
	}
	if !active {
		return nil // the next step restarts the buffering
	}
	if len(changes) == 0 {
		s.checkpoint = upTo
		w.out.maxMark = max(w.out.maxMark, upTo)
		s.justScanned = false
		return nil
	}

	// Versions are sent in the order of a scan, so that a scan can finish the pass. Raw changes
	// keep the order of apply, except after a scan, which may have sent a newer value than some of
	// them.
	if !w.Raw || s.justScanned {
		changes = sortAndDeduplicate(changes)
	}
	s.pass = pass{upTo: upTo, nextKey: s.from}
	w.buffer.setUnsent(s, changes)
	return nil
}

// mayBeDeleted reports whether a range deletion may have begun in a span. It removes the locks
// first, also those of committed transactions, whose versions then never appear.
func (w *Watch) mayBeDeleted(ctx context.Context, s *span) bool {
	v, _ := w.openView(ctx, s) // the next step meets the error again
	if v == nil {
		return true
	}
	defer v.Close()

	return s.checkpoint < v.resetTime()
}

// sortAndDeduplicate sorts changes by key and commit time, and keeps the last write of each row.
func sortAndDeduplicate(changes []*change) []*change {
	slices.SortFunc(changes, func(a, b *change) int {
		return cmp.Or(bytes.Compare(a.key, b.key), cmp.Compare(a.commit, b.commit), cmp.Compare(a.offset, b.offset))
	})

	kept := changes[:0]
	for i, c := range changes {
		if i+1 == len(changes) || !bytes.Equal(c.row, changes[i+1].row) {
			kept = append(kept, c)
		}
	}
	return kept
}

// bufferPage adds the next page of a pass from the buffer to the response.
func (w *Watch) bufferPage(ctx context.Context, s *span) (advanced bool, _ error) {
	w.retrySoon()
	if !w.feed.opts.HasCapacity(false) {
		return false, nil
	}

	// Long values are not buffered, and come from a view. Open it before reading the queue: if that
	// is still active afterwards, no range deletion has removed the values from the view.
	v, err := w.openView(ctx, s)
	if v == nil {
		return false, err
	}
	defer v.Close()

	changes, active := w.buffer.unsent(s)
	if !active {
		return false, nil
	}

	if w.Raw {
		changes, err = w.addBufferedRaw(s, changes)
	} else {
		changes, err = addBufferedVersions(s, v, changes)
	}
	w.buffer.setUnsent(s, changes)
	return true, err
}

// addBufferedVersions adds as many changes to the response as fit, and returns the others.
func addBufferedVersions(s *span, v *view, changes []*change) (rest []*change, _ error) {
	p := newPage(s, v)
	for len(changes) > 0 && beforeEnd(changes[0].key, p.to) {
		c := changes[0]
		version, err := mvcc.DecodeVersion(c.row, c.commit, c.value)
		if err != nil {
			return nil, err
		}
		if version.Long && c.commit < v.Floor() { // garbage collection may have removed the value
			return nil, &request.TooOld{Asked: p.after, Floor: v.Floor()}
		}

		added, err := p.add(c.key, version)
		if err != nil {
			return nil, err
		}
		if !added {
			break
		}
		changes = changes[1:]
	}

	p.finish()
	return changes, nil
}
