package peer

import "github.com/flotillakv/flotilla/raftstore/apply"

// Size is a region's approximate size. The zero value means unknown.
type Size struct{ Bytes, Keys uint64 }

// Known reports whether the size is known. A region that holds nothing has one byte and no keys.
func (s Size) Known() bool { return s != Size{} }

func (s Size) tooLarge(c *Config) bool {
	return s.Bytes >= c.RegionMaxBytes || s.Keys >= c.RegionMaxKeys
}

// estimate tracks a region's size. A scan measures it, as rarely as possible. Between
// scans writes are added, so the estimate errs on the large side. Every replica adds;
// only a leader requests scans.
type estimate struct {
	size        Size          // as measured, plus later writes
	measured    Size          // as measured
	fresh       apply.Written // since then
	during      apply.Written // since the current scan was requested
	asked       scan          // the scan in progress
	whole       Size          // as measured, when the region is too large and cannot be split
	cut         bool          // the last scan found split keys, and no split has followed yet
	misses      int           // checks in a row that found the region small enough
	overwritten float64       // the part of the writes before the last scan by which the region did not grow
	heavy       uint64        // no fewer rows hold half of the measured bytes; 0 if that is unknown
	inVain      bool          // the last scan followed so many deletions, and found most bytes still there
	guessed     bool          // the size is a share of a split, and was not measured
	age         int           // checks since the last scan was requested
	hurry       bool          // check at the next tick
	ticks       int
}

// scan is the kind of a requested scan, in order of urgency.
type scan uint8

const (
	noScan scan = iota
	survey      // nothing is known; there may be many such regions, and there is time
	check       // the region may be too large
)

// add counts applied writes.
func (e *estimate) add(w apply.Written) {
	e.fresh.Add(w)
	e.during.Add(w)
	if e.size.Known() {
		e.size.Bytes, e.size.Keys = e.size.Bytes+w.Bytes, e.size.Keys+w.Keys
	}
}

// set records a measurement. Writes between the request and the scan count twice until
// the next scan.
func (e *estimate) set(measured Size) {
	measured = Size{max(1, measured.Bytes), measured.Keys}
	during := e.during
	*e = estimate{size: measured, measured: measured}
	e.add(during)
}

// onMeasured takes the result of a scan.
func (e *estimate) onMeasured(m Measured, c *Config) {
	if m.Size.Known() {
		misses, suspected, overwritten := e.misses, e.size.tooLarge(c), e.overwritten
		compared := e.measured.Known() && !e.guessed
		inVain := compared && e.mayHalve(e.fresh.Deletes) && m.Size.Bytes > e.measured.Bytes-e.measured.Bytes/4
		if written := e.fresh.Bytes - e.during.Bytes; compared && written > 0 {
			grown := m.Size.Bytes - min(m.Size.Bytes, e.measured.Bytes)
			overwritten = 1 - float64(min(grown, written))/float64(written)
		}
		if e.set(m.Size); suspected && !m.Size.tooLarge(c) {
			e.misses = misses + 1
		}
		e.overwritten, e.heavy, e.inVain = overwritten, m.HeavyKeys, inVain
	}
	if e.cut = m.Cut; !m.Cut && m.Size.tooLarge(c) {
		e.whole = m.Size
	}
}

// likely returns the size for the scheduler. It expects as many overwrites as the last scan has found,
// so that a region which is only overwritten does not swell between scans.
func (e *estimate) likely() Size {
	if !e.size.Known() {
		return Size{}
	}
	less := func(now, measured uint64) uint64 { return now - uint64(e.overwritten*float64(now-measured)) }
	return Size{less(e.size.Bytes, e.measured.Bytes), less(e.size.Keys, e.measured.Keys)}
}

// forget drops the estimate after a change of the region. The next tick requests a scan.
func (e *estimate) forget() { *e = estimate{ticks: e.ticks, hurry: true} }

// replace follows a change of all rows, whose size is known.
func (e *estimate) replace(s Size) {
	e.during = apply.Written{}
	e.set(s)
}

// onLeading makes a new leader scan at the next tick if it has to, or if its estimate is rough: as a
// follower it never scanned. Until then the size is unknown, and the last leader's report stands.
func (e *estimate) onLeading(c *Config) {
	switch needs := e.needs(c); {
	case needs == check, e.guessed: // no leader has reported a part of a split
		e.hurry = true
	case needs == survey, e.doubtful(), e.fresh.Bytes >= max(someBytes, e.measured.Bytes)/roughPart:
		e.size, e.hurry = Size{}, true
	}
}

// roughPart is the part of a measured size after whose writing an estimate counts as rough.
const roughPart = 8

// share follows a split into parts that are meant to have about the same size.
func (e *estimate) share(parts uint64) {
	if e.size.Known() {
		e.guess(Size{e.size.Bytes / parts, e.size.Keys / parts})
	} else {
		e.forget()
	}
}

// guess sets a size that stands only until a scan, which the next tick requests.
func (e *estimate) guess(s Size) {
	e.replace(s)
	e.guessed, e.hurry = true, true
}

// mayHalve reports whether the loss of so many rows can take half of the measured bytes. Apply does
// not read a row that it deletes or overwrites, so nothing tells how large the row was.
func (e *estimate) mayHalve(rows uint64) bool {
	return e.size.Bytes >= someBytes && rows >= max(1, e.heavy)
}

// doubtful reports whether the region may have shrunk to half of its measured size.
func (e *estimate) doubtful() bool { return e.mayHalve(e.fresh.Deletes + e.fresh.Keys) }

// drifted reports whether the estimate may be too inexact for a quota: by about 1/freshPart or, if
// the last scan was long ago, by any deletion.
func (e *estimate) drifted(late bool) bool {
	return e.fresh.Bytes > e.measured.Bytes/freshPart || e.fresh.Deletes > e.heavy/freshPart || late && e.fresh.Deletes > 0
}

// shrunk reports whether deletions call for a scan now.
func (e *estimate) shrunk() bool {
	deletes := e.fresh.Deletes
	many := deletes >= e.measured.Keys/deletedPart
	return e.fresh.Ranges > 0 || many && deletes >= someDeletion || e.mayHalve(deletes) && (many || !e.inVain)
}

// A region that may be too large is scanned again after writes of 1/freshPart of the size
// limit or, if it cannot be split, of its measured size. A region is also scanned after
// 1/deletedPart of its keys were deleted, and after writes of its measured size, and at least
// someBytes: the scheduler balances and merges by the estimate. Below someBytes, it takes at
// least someDeletion keys.
//
// A few rows may hold most of the bytes, so fewer deletions also cause a scan. If that scan was in
// vain, or if rows were only overwritten, the region waits until lateChecks checks after its last
// scan, or for a Nap, and may sleep meanwhile. Otherwise the small rows beside a few large ones
// would have the whole region scanned at every check.
//
// Overwritten rows count as growth, so each check that finds the region small enough doubles the
// first part, up to overwrittenPart.
const (
	overwrittenPart = 2
	freshPart       = 16
	deletedPart     = 2
	someDeletion    = 1000
	someBytes       = 64 << 10
	lateChecks      = 30
)

// due counts a tick and returns the scan to request now.
func (e *estimate) due(c *Config) scan {
	if e.ticks++; e.ticks < c.SplitCheckTicks && !e.hurry {
		return noScan
	}
	e.ticks, e.hurry, e.age = 0, false, e.age+1
	if w := e.needs(c); w > e.asked {
		return w
	}
	return noScan
}

// needs returns the scan that the estimate calls for.
func (e *estimate) needs(c *Config) scan {
	part := max(uint64(freshPart)>>e.misses, overwrittenPart)
	grown := e.fresh.Bytes >= max(c.RegionMaxBytes/part, e.whole.Bytes) ||
		e.fresh.Keys >= max(c.RegionMaxKeys/part, e.whole.Keys)
	mayBeLarge := !e.size.Known() || e.size.tooLarge(c)
	switch {
	case e.cut, grown && mayBeLarge:
		return check
	case !e.size.Known(), e.guessed, e.shrunk(), e.age >= lateChecks && e.doubtful(),
		e.fresh.Bytes >= max(someBytes, e.measured.Bytes):
		return survey
	}
	return noScan
}

// ask records that a scan was requested.
func (e *estimate) ask(w scan) { e.asked, e.during, e.age = w, apply.Written{}, 0 }
