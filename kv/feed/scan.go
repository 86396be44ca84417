package feed

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
)

// maxScanDelay is how long a scan waits for the resolved time to reach the buffer start. A scan
// that ends earlier must be followed by another. But it lets a span advance that has an old lock,
// or that keeps losing its queue.
const maxScanDelay = time.Second

// catchUp scans for the spans that the buffer cannot serve. It stops after busyInterval, so that
// the live spans keep their pace. The oldest checkpoint goes first, so every span has its turn.
func (w *Watch) catchUp(ctx context.Context, behind []*span) error {
	slices.SortStableFunc(behind, func(a, b *span) int { return cmp.Compare(a.checkpoint, b.checkpoint) })
	clock := w.feed.opts.Env
	began := clock.Now()

	for _, s := range behind {
		if !s.inPass() {
			if err := w.beginScan(ctx, s); err != nil {
				return err
			}
		}

		for {
			if err := w.flushIfFull(); err != nil {
				return err
			}
			advanced, err := w.scanPage(ctx, s)
			if err != nil {
				return err
			}
			if !advanced {
				break
			}
			if clock.Now().Sub(began) > busyInterval {
				w.pause = 0 // the next step continues at once
				return nil
			}
		}
	}
	return nil
}

// beginScan begins a pass from the engine, unless the span should wait or needs none.
func (w *Watch) beginScan(ctx context.Context, s *span) error {
	r, found := w.feed.replica(s)
	w.requestClosedTime(r, s.bufferStart)
	if !found || r.Closed < s.catchUpTarget {
		return nil
	}

	// A watch from the present begins where the buffer does, which usually spares it the scan.
	if s.checkpoint == 0 && !w.Raw {
		s.checkpoint = s.catchUpTarget
		if !s.needsContents {
			w.addEmptySlice(s, s.checkpoint, false)
			return nil
		}
	}

	resolved, err := w.resolvedTimeInView(ctx, s)
	if err != nil {
		return err
	}
	upTo := min(resolved, max(w.until, s.checkpoint))

	// An empty interval is worth a scan only for the contents.
	if upTo == 0 || upTo < s.checkpoint || upTo == s.checkpoint && !s.needsContents {
		return nil
	}
	needsAnother := upTo < min(s.bufferStart, w.until)
	if needsAnother && w.feed.opts.Env.Now().Sub(s.waitingSince).Abs() <= maxScanDelay {
		return nil
	}

	outageEnd, decided, err := w.outageEnd(ctx, s)
	if !decided {
		return err
	}

	s.pass = pass{upTo: upTo, scan: true, nextKey: s.from, outageEnd: outageEnd}
	w.feed.metrics.scans.Inc()
	return nil
}

// scanPage adds the next page of a scan to the response. If the store is at a limit, it returns
// instead of waiting, so the stream keeps responding.
func (w *Watch) scanPage(ctx context.Context, s *span) (advanced bool, _ error) {
	if !s.inPass() {
		return false, nil
	}
	w.retrySoon()

	scans := w.feed.scans.Add(1)
	defer w.feed.scans.Add(-1)
	if scans > int64(w.feed.opts.Limits.Scans) || !w.feed.opts.HasCapacity(true) {
		return false, nil
	}

	v, err := w.openView(ctx, s)
	if v == nil {
		return false, err
	}
	defer v.Close()

	s.waitingSince = w.feed.opts.Env.Now()
	if w.Raw {
		return true, w.scanRaw(s, v)
	}
	return true, w.scanVersions(ctx, s, v)
}

// scanVersions reads one page of versions. Each page has a new view, in which the versions up to a
// resolved time are the same unless they were collected or deleted as a range. So each page checks
// the floor and the reset time again (invariant 5).
func (w *Watch) scanVersions(ctx context.Context, s *span, v *view) error {
	p := newPage(s, v)
	if err := w.checkFloor(ctx, p.after, v.Floor()); err != nil {
		return err
	}

	// The page ends with the keys that share their last deletion, so a reset spares their
	// neighbours.
	keysDeletedAt, end := v.deletedAfter(p.from, p.after)
	if len(end) > 0 && beforeEnd(end, p.to) {
		p.to = end
	}
	keysDeletedAt = max(keysDeletedAt, s.pass.outageEnd)
	if deletedAt := max(w.resetTime, keysDeletedAt); p.after < deletedAt {
		p.deletedAt = deletedAt
	}

	// If the page continues within a key, the previous one has sent that key's contents.
	p.reset = p.deletedAt != 0 || s.needsContents && s.pass.keySentUpTo == 0

	changes := mvcc.Changes{
		Lower: p.from, Upper: p.to,
		After: p.after, UpTo: s.pass.upTo,
		Existing: p.reset, Keys: w.feed.opts.Limits.PageKeys,
	}
	next, err := changes.Read(v, p.add)
	if err != nil {
		return err
	}
	if next != nil {
		p.to = next
	}

	if err := p.verify(v); err != nil {
		return err
	}
	p.finish()
	return nil
}

// checkFloor returns TooOld if garbage collection may have removed versions after a time.
//
// The floor of a recovery is no reason to fail. It is before the watch's reset time, so the page is a
// reset, which tells the client that versions may be missing.
func (w *Watch) checkFloor(ctx context.Context, after, floor uint64) error {
	if after >= floor || floor == w.recoveryFloor {
		return nil
	}

	if floor <= w.resetTime && w.feed.opts.CollectPoint != nil {
		point, err := w.feed.opts.CollectPoint(ctx)
		if err != nil {
			return err
		}
		if point < floor {
			w.recoveryFloor = floor
			return nil
		}
	}
	return &request.TooOld{Asked: after, Floor: floor}
}
