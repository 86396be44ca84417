package mvcc

import (
	"bytes"
	"cmp"

	"github.com/flotillakv/flotilla/engine"
)

const (
	// minRunKeys deleted keys in a row cost more than a seek, and are worth remembering.
	minRunKeys = 8

	// A longer stretch becomes several runs, each with its own time. A read that is older than the
	// last deletion of a queue can then skip most of it.
	maxRunKeys = 8 << 10

	// New runs are verified together, which also checks all rows between them. To leave out a known
	// run, which may be very long, a cursor verifies before it skips that. But a verification has a
	// high fixed cost on Badger, so a cursor does that only maxEarlyReports times.
	maxUnverifiedRuns = 256
	maxEarlyReports   = 4

	// After a cursor has met a run, it seeks past the runs behind so many live keys without looking at
	// their rows first. It must look again then, because writes leave runs that have no rows.
	blindSkips = 16
)

// DeletedRun is the encoded keys in [From, To). The newest version of each is a deletion at or
// before Since.
type DeletedRun struct {
	From, To []byte
	Since    uint64
	Keys     int
}

// DeletedRuns remembers the runs that cursors have passed.
type DeletedRuns interface {
	// Skip returns the far end of the runs that directly follow a bound in the given direction, and
	// that hold for the cursor's view and timestamp.
	Skip(bound []byte, back bool) (end []byte, known bool)

	// Found receives a run of the cursor's view.
	Found(DeletedRun)

	// Remembers reports whether later cursors get the runs that Found receives.
	Remembers() bool
}

// runTracker is the part of a cursor that skips known runs and finds new ones. All its bounds lie
// between the rows of two keys.
type runTracker struct {
	known DeletedRuns // nil if the cursor returns every deletion
	view  engine.Snapshot

	// The cursor has passed only deleted keys from start to end, in its direction.
	start, end []byte
	keys       int
	since      uint64

	blind      int // what is left of blindSkips
	unverified []DeletedRun
	reports    int
}

// NewSkippingCursor is like NewCursor, but the cursor may omit keys whose version is a deletion.
func NewSkippingCursor(view engine.Snapshot, lower, upper []byte, at uint64, back bool, runs DeletedRuns) *Cursor {
	start := &lower
	if back {
		start = &upper
	}

	// A narrower bound also keeps the engine from the rows that garbage collection has removed.
	if end, known := runs.Skip(*start, back); known {
		*start = end
		if back && len(end) == 0 || len(upper) > 0 && bytes.Compare(lower, upper) >= 0 {
			return &Cursor{it: engine.BrokenIterator(nil)}
		}
	}

	c := NewCursor(view, lower, upper, at, back)
	c.runs = runTracker{known: runs, view: view, start: bytes.Clone(*start)}
	return c
}

// appendBound appends the bound before the current key in the cursor's direction, or the one behind it.
func (c *Cursor) appendBound(dst []byte, behind bool) []byte {
	if behind == c.back {
		return append(dst, c.key...)
	}
	return appendAfter(dst, c.key)
}

// trackKey takes note of the current key, whose version may have been found. It reports whether the
// cursor has skipped that key, together with a run.
func (c *Cursor) trackKey(found bool) (skipped bool) {
	r := &c.runs
	if c.newer || found && c.version.Kind == Put {
		c.endRun(minRunKeys)
		r.start = c.appendBound(r.start[:0], true)
		return false
	}
	if !c.valid && c.it.Err() != nil { // a row that could not be read may be a put
		return false
	}

	if c.back && len(r.start) == 0 { // the scan has no upper bound, but a run needs one
		r.start = c.appendBound(nil, false)
	}
	r.end = c.appendBound(r.end[:0], true)
	if r.keys == 0 && c.skipRun(r.start, r.end) {
		return true
	}

	r.keys++
	if found {
		r.since = max(r.since, c.version.Commit)
	}
	if r.keys == maxRunKeys {
		c.endRun(minRunKeys)
		r.start = append(r.start[:0], r.end...)
	}
	return r.keys > 1 && c.skipRun(r.end, r.end)
}

// skipRun seeks past the known runs that follow a bound, if they reach at least up to another one.
func (c *Cursor) skipRun(from, atLeast []byte) (skipped bool) {
	r := &c.runs
	end, known := r.known.Skip(from, c.back)
	if order := bytes.Compare(end, atLeast); !known || order != 0 && order > 0 == c.back {
		return false
	}

	c.endRun(1) // however few keys lie before the run, they have cost this seek
	if r.reports < maxEarlyReports {
		c.reportRuns()
	}

	r.start, r.blind = end, blindSkips
	c.found, c.valid = false, len(end) > 0 && c.it.Seek(end)
	return true
}

// leaveByRun skips the older versions of a live key together with the run that follows it.
func (c *Cursor) leaveByRun() (skipped bool) {
	r := &c.runs
	blind := r.blind
	r.blind = 0

	skipped = r.known != nil && r.keys == 0 && c.skipRun(r.start, r.start)
	if skipped && blind > 0 {
		r.blind = blind - 1
	}
	return skipped
}

// endRun makes a run of the deleted keys that the cursor has just passed, if there are enough.
func (c *Cursor) endRun(least int) {
	r := &c.runs
	if r.keys >= least {
		run := DeletedRun{From: bytes.Clone(r.start), To: bytes.Clone(r.end), Since: r.since, Keys: r.keys}
		if c.back {
			run.From, run.To = run.To, run.From
		}
		r.unverified = append(r.unverified, run)
	}

	r.keys, r.since = 0, 0
	if len(r.unverified) == maxUnverifiedRuns {
		c.reportRuns()
	}
}

// reportRuns passes on the new runs, unless damage may have hidden a live key in them. Later scans
// would miss that key even when the engine has noticed the damage.
func (c *Cursor) reportRuns() {
	runs := c.runs.unverified
	if len(runs) == 0 {
		return
	}
	c.runs.unverified = runs[:0]
	c.runs.reports++

	lowest, highest := runs[0], runs[len(runs)-1]
	if c.back {
		lowest, highest = highest, lowest
	}
	if err := engine.Verify(c.runs.view, engine.Write, lowest.From, highest.To); err != nil {
		c.err = cmp.Or(c.err, err)
		return
	}

	for _, run := range runs {
		c.runs.known.Found(run)
	}
}
