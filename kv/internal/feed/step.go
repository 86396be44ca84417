package feed

import (
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/closedtime"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

const (
	// A part ends if its closed time stands still for so long: with a replica, after it has lost its
	// replica, and if it has never had one. A split or a merge takes its replica only for a moment.
	unclosedTimeout, leftTimeout, absentTimeout = 5 * time.Second, 3 * time.Second, 200 * time.Millisecond

	// ahead is above the time by which stores let a read or a commit precede the scheduler's clock.
	ahead = 100 * base.Millisecond
)

// step sends what the notes have, then some pages of scans, and then the mark of the whole stream.
func (w *Watch) step(ctx context.Context) error {
	if err := w.learnSince(ctx); err != nil {
		return err
	}
	now := w.feed.o.Env.Now()
	w.pause, w.hurried = idleStep, w.hurried[:0]
	if err := w.accept(now); err != nil {
		return err
	}
	if err := w.locate(now); err != nil {
		return err
	}
	w.joinParts()
	var behind []*part
	var stalled bool
	for _, p := range w.parts {
		readable, err := w.review(p, now)
		if readable && !p.needsScan() {
			err = w.sendNotes(ctx, p)
		} else if readable {
			behind = append(behind, p)
		}
		if err != nil {
			return err
		}
		if err := w.flushIfFull(); err != nil {
			return err
		}
		stalled = stalled || now.Sub(p.closedAt) > absentTimeout
	}
	if err := w.dateNotes(ctx, behind); err != nil {
		return err
	}
	if err := w.catchUp(ctx, behind); err != nil {
		return err
	}
	if stalled {
		w.parts = slices.DeleteFunc(w.parts, func(p *part) bool { return w.endIfStalled(p, now) })
	}
	for _, store := range w.hurried {
		w.feed.o.Closed.Hurry(store)
	}
	return w.sendMark(now)
}

// review reports whether the client may and wants to read a part now, and makes such a part take notes.
func (w *Watch) review(p *part, now time.Time) (readable bool, _ error) {
	r, found := w.feed.replica(p)
	if !found {
		w.soon()
		return false, nil
	}
	access, err := w.Admit(r.Region)
	if err != nil || access == Later {
		w.soon()
		return false, err
	}
	if r.Closed > p.closed {
		p.closed, p.closedAt = r.Closed, now
	}
	readable = access == Readable && (p.mark < w.until || p.contents)
	if !w.feed.o.Notes.take(p, readable) {
		p.restartNotes(now)
	}
	if p.mark < w.needed {
		w.await(r, w.needed)
	}
	if access == Empty {
		w.passEmpty(p, r)
	}
	return readable, nil
}

// passEmpty advances a part that appears to have no keys.
func (w *Watch) passEmpty(p *part, r closedtime.Replica) {
	if least := max(p.mark, w.since, 1); r.Closed < least {
		w.await(r, least)
		return
	}
	if p.mark == 0 || p.contents {
		w.announce(p, r.Closed, p.contents)
	}
	p.pass = pass{upTo: r.Closed}
	p.finishPass()
}

// dateNotes gets a timestamp for the parts that have begun to take notes. Without the scheduler it
// leaves that to a later step.
func (w *Watch) dateNotes(ctx context.Context, parts []*part) error {
	if !slices.ContainsFunc(parts, func(p *part) bool { return p.notedAfter == unknown }) {
		return nil
	}
	call, cancel := env.WithTimeout(ctx, w.feed.o.Env, schedulerTimeout)
	defer cancel()
	now, err := w.feed.o.Now(call)
	if err != nil {
		return ctx.Err()
	}
	missed := max(now, w.feed.o.Notes.latest.Load())
	for _, p := range parts {
		if p.mark > now+ahead {
			return request.Invalidf("the watch begins after %d, which is in the future: the cluster's time is %d", p.mark, now)
		}
		p.notedAfter, p.fellBehind = min(p.notedAfter, missed), min(p.fellBehind, missed)
	}
	return nil
}

// soon asks for a short pause after this step.
func (w *Watch) soon() { w.pause = min(w.pause, busyStep) }

// await is soon for a part that waits until a time is resolved.
func (w *Watch) await(r closedtime.Replica, at uint64) {
	if w.soon(); r.Closed < at && r.Leader != nil && !slices.Contains(w.hurried, r.Leader.StoreId) {
		w.hurried = append(w.hurried, r.Leader.StoreId)
	}
}

// endIfStalled gives a part back to the client if this store cannot advance it.
func (w *Watch) endIfStalled(p *part, now time.Time) (ended bool) {
	timeout := absentTimeout
	if _, found := w.feed.replica(p); found {
		timeout = unclosedTimeout
	} else if p.region != 0 {
		timeout = leftTimeout
	}
	if now.Sub(p.closedAt) <= timeout || w.full() {
		return false
	}
	r := &feedpb.Range{Start: w.userKey(p.from), End: w.userKey(p.to)}
	w.out.response.Ended = append(w.out.response.Ended, r)
	w.out.size += itemBytes + len(r.Start) + len(r.End)
	w.feed.o.Notes.replace(p)
	_ = w.charge(-p.size()) // only growth fails
	return true
}
