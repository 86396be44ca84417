package peer

import "github.com/flotillakv/flotilla/raftstore/apply"

// Size is about what a region holds; the zero value says that it is not known.
type Size struct{ Bytes, Keys uint64 }

// Known says whether the size is known. A region that holds nothing has a size of 1.
func (s Size) Known() bool { return s != Size{} }

func (s Size) tooLarge(c *Config) bool {
	return s.Bytes >= c.RegionMaxBytes || s.Keys >= c.RegionMaxKeys
}

// estimate is what a peer believes its region to hold. A walk over the region
// measures it, as rarely as possible; in between what is written is added up, so
// that it errs on the large side. Every replica adds, only a leader has it measured.
type estimate struct {
	size     Size          // as measured, and what was written since
	measured Size          // as measured
	fresh    apply.Written // since then
	during   apply.Written // since the walk under way was asked for
	asked    scan          // what is under way
	whole    Size          // as measured, when the region is too large and cannot be split
	cut      bool          // the last walk found where to split, and nothing came of it yet
	misses   int           // checks in a row that found the region small enough
	hurry    bool          // for the next look
	ticks    int
}

// scan is how a walk over the region is asked for.
type scan uint8

const (
	noScan scan = iota
	survey      // nothing is known; there may be many such regions, and there is time
	check       // the region may be too large
)

// add follows what was written.
func (e *estimate) add(w apply.Written) {
	e.fresh.Add(w)
	e.during.Add(w)
	if e.size.Known() {
		e.size.Bytes, e.size.Keys = e.size.Bytes+w.Bytes, e.size.Keys+w.Keys
	}
}

// set follows a walk. What was written between the asking and the walk counts
// twice; the next walk will know better.
func (e *estimate) set(measured Size) {
	measured = Size{max(1, measured.Bytes), max(1, measured.Keys)}
	during := e.during
	*e = estimate{size: measured, measured: measured}
	e.add(during)
}

// onMeasured takes the result of a walk.
func (e *estimate) onMeasured(m Measured, c *Config) {
	if m.Size.Known() {
		misses, suspected := e.misses, e.size.tooLarge(c)
		if e.set(m.Size); suspected && !m.Size.tooLarge(c) {
			e.misses = misses + 1
		}
	}
	if e.cut = m.Cut; !m.Cut && m.Size.tooLarge(c) {
		e.whole = m.Size
	}
}

// forget follows a change of what the region is. It is measured at the next tick.
func (e *estimate) forget() { *e = estimate{ticks: e.ticks, hurry: true} }

// share follows a split into parts of about the same size.
func (e *estimate) share(parts uint64) {
	if e.size.Known() {
		e.during = apply.Written{}
		e.set(Size{e.size.Bytes / parts, e.size.Keys / parts})
	}
}

// A region that may be too large is walked over again when so large a part of a
// region was written since the last walk; one that cannot be split, when as much was
// written as it had; one from which was deleted, when that was so large a part of its keys.
//
// Overwritten rows count as growth, so each check that finds the region small enough doubles the
// first part, up to overwrittenPart.
const (
	overwrittenPart = 2
	freshPart       = 16
	deletedPart     = 2
	someDeletion    = 1000
)

// due says which walk to ask for now.
func (e *estimate) due(c *Config) scan {
	if e.ticks++; e.ticks < c.SplitCheckTicks && !e.hurry {
		return noScan
	}
	e.ticks, e.hurry = 0, false
	if w := e.needs(c); w > e.asked {
		return w
	}
	return noScan
}

// needs says which walk may find something to do.
func (e *estimate) needs(c *Config) scan {
	part := max(uint64(freshPart)>>e.misses, overwrittenPart)
	grown := e.fresh.Bytes >= max(c.RegionMaxBytes/part, e.whole.Bytes) ||
		e.fresh.Keys >= max(c.RegionMaxKeys/part, e.whole.Keys)
	mayBeLarge := !e.size.Known() || e.size.tooLarge(c)
	switch {
	case e.cut, grown && mayBeLarge:
		return check
	case !e.size.Known(), e.fresh.Ranges > 0, e.fresh.Deletes >= max(someDeletion, e.measured.Keys/deletedPart):
		return survey
	}
	return noScan
}

// ask notes that a walk has been asked for.
func (e *estimate) ask(w scan) { e.asked, e.during = w, apply.Written{} }
