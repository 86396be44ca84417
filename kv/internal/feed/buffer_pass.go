package feed

import (
	"bytes"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
)

// sendNotes advances a part by its notes.
func (w *Watch) sendNotes(ctx context.Context, p *part) error {
	if p.pass.upTo == 0 {
		if err := w.beginNotes(ctx, p); err != nil {
			return err
		}
	}
	for p.pass.upTo != 0 {
		if err := w.flushIfFull(); err != nil {
			return err
		}
		if advanced, err := w.pageOfNotes(ctx, p); !advanced || err != nil {
			return err
		}
	}
	return nil
}

// beginNotes begins a pass up to the resolved time. If nothing has changed, it only raises the mark.
func (w *Watch) beginNotes(ctx context.Context, p *part) error {
	r, found := w.feed.replica(p)
	if !found {
		return nil
	}
	upTo, err := w.resolved(ctx, p, r)
	if err != nil {
		return err
	}
	if w.feed.o.Notes.unlocked(p) && w.mayBeDeleted(ctx, p) {
		w.feed.o.Notes.take(p, false)
	}
	upTo = max(upTo, p.mark)
	due, next, complete := w.feed.o.Notes.cut(p, upTo)
	if next != 0 {
		w.await(r, next)
	}
	switch {
	case !complete:
		return nil
	case len(due) == 0:
		p.mark, p.scanned = upTo, false
		return nil
	case !w.Raw || p.scanned:
		due = lastOfEach(due)
	}
	p.pass = pass{upTo: upTo, next: p.from}
	w.feed.o.Notes.keep(p, due)
	return nil
}

// mayBeDeleted reports whether the deletion of a range may have begun in a part. That removes the locks
// first, also those of committed transactions.
func (w *Watch) mayBeDeleted(ctx context.Context, p *part) bool {
	v, _ := w.view(ctx, p) // the next step meets the error again
	if v == nil {
		return true
	}
	defer v.Close()
	return p.mark < v.resetTime()
}

// lastOfEach sorts notes, and keeps the last one of each row. After a scan of raw rows, the earlier ones
// could take a key back to an older value than the scan has sent.
func lastOfEach(notes []*note) []*note {
	slices.SortFunc(notes, compareNotes)
	kept := notes[:0]
	for i, n := range notes {
		if i+1 == len(notes) || !bytes.Equal(n.row, notes[i+1].row) {
			kept = append(kept, n)
		}
	}
	return kept
}

// pageOfNotes takes the view before it checks the notes, so no deletion of a range has removed their
// long values from it.
func (w *Watch) pageOfNotes(ctx context.Context, p *part) (advanced bool, _ error) {
	if w.soon(); !w.feed.o.Room(false) {
		return false, nil
	}
	v, err := w.view(ctx, p)
	if v == nil {
		return false, err
	}
	defer v.Close()
	due, complete := w.feed.o.Notes.kept(p)
	if !complete {
		return false, nil
	}
	if w.Raw {
		due, err = w.addRawNotes(p, due)
	} else {
		due, err = w.addVersionNotes(p, v, due)
	}
	w.feed.o.Notes.keep(p, due)
	return true, err
}

func (w *Watch) addVersionNotes(p *part, v *view, due []*note) (rest []*note, _ error) {
	g := newPage(p, v)
	for ; len(due) > 0 && before(due[0].key, g.to); due = due[1:] {
		n := due[0]
		version, err := mvcc.DecodeVersion(n.row, n.commit, n.value)
		if err != nil {
			return nil, err
		}
		if version.Long && n.commit < v.Floor() {
			return nil, &request.TooOld{Asked: g.after, Floor: v.Floor()}
		}
		if added, err := g.add(n.key, version); err != nil {
			return nil, err
		} else if !added {
			break
		}
	}
	g.finish()
	return due, nil
}
