package transfer

import (
	"maps"
	"time"

	"github.com/flotillakv/flotilla/internal/transferwire"
)

const (
	// staleAfter is when a report of work no longer describes the present.
	staleAfter = 6 * transferwire.ReportEvery

	// forgetAfter is how long a copy is remembered after its last report.
	forgetAfter = time.Minute

	maxCopies = 1 << 16

	// maxSnapshots is how many snapshots of one replica keep its operator from timing out. A region
	// whose log is compacted faster than it is copied needs one after the other.
	maxSnapshots = 3
)

// Target is a region's replica on a store.
type Target struct{ Region, Store uint64 }

// Board holds what the stores have reported. Its zero value is empty.
type Board struct {
	reports map[uint64]report
	copies  map[Target]history
	swept   time.Time
}

type report struct {
	transferwire.Report
	at time.Time
}

// history is what the reports so far have shown of the copying of one replica.
type history struct {
	index           uint64 // of the newest snapshot
	snapshots       int
	sent, received  int64 // of the newest snapshot
	total           int64
	began, reported time.Time
}

// Add records a report. It returns the copies that have advanced or wait for a limit, and those of
// them that have begun again with another snapshot.
func (b *Board) Add(r transferwire.Report, now time.Time) (alive, repeated []Target) {
	if b.reports == nil {
		b.reports, b.copies = make(map[uint64]report), make(map[Target]history)
	}
	if now.Sub(b.swept) > forgetAfter {
		b.swept = now
		maps.DeleteFunc(b.copies, func(_ Target, h history) bool { return now.Sub(h.reported) > forgetAfter })
	}
	b.reports[r.Store] = report{r, now}
	for _, w := range r.Work {
		to, copies := targetOf(r.Store, w)
		if !copies {
			continue
		}
		h, known := b.copies[to]
		if !known && len(b.copies) >= maxCopies {
			continue
		}
		if now.Sub(h.reported) > forgetAfter {
			h = history{began: now}
		}
		before := h.snapshots
		if advanced := h.note(w, now); (advanced || w.Busy) && h.snapshots <= maxSnapshots {
			alive = append(alive, to)
		}
		if before > 0 && h.snapshots > before {
			repeated = append(repeated, to)
		}
		b.copies[to] = h
	}
	return alive, repeated
}

// Forget drops the history of a copy that was canceled, so that the next one counts as the first.
func (b *Board) Forget(to Target) { delete(b.copies, to) }

// note adds a piece of work, and reports whether it has advanced.
func (h *history) note(w transferwire.Work, now time.Time) (advanced bool) {
	h.reported = now
	if w.Waits() || w.Index < h.index {
		return false
	}
	if w.Index > h.index {
		h.index, h.sent, h.received, h.total = w.Index, 0, 0, w.Total
		h.snapshots++
	}
	done := &h.sent
	if w.Kind == transferwire.Receiving {
		done = &h.received
	}
	advanced = w.Bytes > *done
	*done = max(*done, w.Bytes)
	return advanced
}

// targetOf returns the replica that a store's work sends or receives, if it does.
func targetOf(store uint64, w transferwire.Work) (_ Target, copies bool) {
	switch w.Kind {
	case transferwire.Sending:
		return Target{w.Region, w.Store}, true
	case transferwire.Receiving:
		return Target{w.Region, store}, true
	}
	return Target{}, false
}
