package feed

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
)

// scanPatience is how long a scan waits until it can reach the notes. An earlier one must be followed by
// another, but lets a part advance that has an old lock or keeps losing its notes.
const scanPatience = time.Second

// catchUp scans for the length of a short pause, so that the other parts keep their pace. The oldest mark
// goes first, so every part has its turn.
func (w *Watch) catchUp(ctx context.Context, behind []*part) error {
	slices.SortStableFunc(behind, func(a, b *part) int { return cmp.Compare(a.mark, b.mark) })
	e := w.feed.o.Env
	began := e.Now()
	for _, p := range behind {
		if p.pass.upTo == 0 {
			if err := w.beginScan(ctx, p); err != nil {
				return err
			}
		}
		for advanced := true; advanced; {
			err := w.flushIfFull()
			if err == nil {
				advanced, err = w.scanPage(ctx, p)
			}
			if err != nil || advanced && e.Now().Sub(began) > busyStep {
				w.pause = 0
				return err
			}
		}
	}
	return nil
}

// beginScan begins a pass if the time has come.
func (w *Watch) beginScan(ctx context.Context, p *part) error {
	r, found := w.feed.replica(p)
	if w.await(r, p.notedAfter); !found || r.Closed < p.fellBehind {
		return nil
	}
	if p.mark == 0 && !w.Raw {
		if p.mark = p.fellBehind; !p.contents {
			w.announce(p, p.mark, false)
			return nil
		}
	}
	upTo, err := w.resolvedInView(ctx, p)
	upTo = min(upTo, max(w.until, p.mark))
	useful := upTo > p.mark || upTo == p.mark && upTo != 0 && p.contents
	if err == nil && useful && (upTo >= min(p.notedAfter, w.until) || w.feed.o.Env.Now().Sub(p.waitsSince).Abs() > scanPatience) {
		p.pass = pass{upTo: upTo, scans: true, next: p.from}
		w.feed.metrics.scans.Inc()
	}
	return err
}

// scanPage reads the next page of a pass. It does not wait for its turn, so the stream keeps responding.
func (w *Watch) scanPage(ctx context.Context, p *part) (advanced bool, _ error) {
	if p.pass.upTo == 0 {
		return false, nil
	}
	defer w.feed.scanning.Add(-1)
	if w.soon(); w.feed.scanning.Add(1) > int64(w.feed.o.Limits.Scans) {
		return false, nil
	}
	if !w.feed.o.Room(true) {
		return false, nil
	}
	v, err := w.view(ctx, p)
	if v == nil {
		return false, err
	}
	defer v.Close()
	if p.waitsSince = w.feed.o.Env.Now(); w.Raw {
		return true, w.scanRaw(p, v)
	}
	return true, w.scanVersions(p, v)
}

// scanVersions checks the floor and the reset time in the view of each page, because both can rise
// during a pass.
func (w *Watch) scanVersions(p *part, v *view) error {
	g := newPage(p, v)
	if floor := v.Floor(); g.after < floor {
		return &request.TooOld{Asked: g.after, Floor: floor}
	}

	// The page ends with the keys that share their last deletion, so a reset spares their neighbours.
	keysDeletedAt, end := v.deletedAfter(g.from, g.after)
	if len(end) > 0 && before(end, g.to) {
		g.to = end
	}
	if deletedAt := max(w.resetTime, keysDeletedAt); g.after < deletedAt {
		g.deletedAt = deletedAt
	}
	g.reset = g.deletedAt != 0 || p.contents && p.pass.after == 0
	changes := mvcc.Changes{Lower: g.from, Upper: g.to, After: g.after, UpTo: p.pass.upTo, Existing: g.reset, Keys: w.feed.o.Limits.PageKeys}
	next, err := changes.Read(v, g.add)
	if err != nil {
		return err
	}
	if next != nil {
		g.to = next
	}
	if err := g.verify(v); err != nil {
		return err
	}
	g.finish()
	return nil
}

// resetTime returns the time of the last deletion of a range in the view's region.
func (v *view) resetTime() uint64 {
	if rows, ok := v.Snapshot.(interface{ ResetTime() uint64 }); ok {
		return rows.ResetTime()
	}
	return 0
}

// deletedAfter is like resetTime for the keys in [key, end), where an empty end is no bound. It may
// ignore the deletions up to some time.
func (v *view) deletedAfter(key []byte, after uint64) (at uint64, end []byte) {
	rows, ok := v.Snapshot.(interface {
		DeletedAfter(key []byte, after uint64) (uint64, []byte)
	})
	if !ok {
		return v.resetTime(), nil
	}

	at, end = rows.DeletedAfter(key, after)
	if len(end) == 0 {
		return at, nil
	}

	// A slice must end at a key. The bound of deleted locks lies just after one.
	switch decoded, ok := mvcc.DecodeKey(end); {
	case !ok:
		return v.resetTime(), nil
	case !bytes.Equal(mvcc.EncodeKey(decoded), end):
		return at, successor(end)
	}
	return at, end
}
