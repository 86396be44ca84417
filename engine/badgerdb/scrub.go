package badgerdb

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	defaultScrubBytesPerSec = 8 << 20

	// scrubPause is for how many intervals the scrubber rests before each pass, so that it
	// neither competes with a start nor keeps a small store busy.
	scrubPause = 10
)

// scrub verifies all tables again and again, until the engine stops. It reads through the page
// cache, and so sees the same bytes as Badger.
func (e *Engine) scrub() {
	pace := func(bytes int64) error {
		return e.rest(time.Duration(bytes) * time.Second / time.Duration(e.opts.ScrubBytesPerSec))
	}

	for e.rest(scrubPause*e.opts.interval) == nil {
		if err := e.scrubOnce(pace); err != nil && e.stopped() == nil {
			e.opts.Logger.Error("a table could not be verified; check the disk", "dir", e.dir, "err", err)
		}
	}
}

// scrubOnce verifies every table, the oldest first. One that cannot be read does not end the pass.
func (e *Engine) scrubOnce(pace func(bytes int64) error) error {
	tables, err := e.listTables()
	if err != nil {
		return err
	}
	spans, sizes := map[uint64]span{}, map[uint64]int64{}
	for _, t := range tables {
		spans[t.ID], sizes[t.ID] = spanOf(t), int64(t.OnDiskSize)
	}

	// Tables that were compacted before their first use must leave the suspects too.
	for _, t := range slices.Concat(e.suspects.current().unverified...) {
		spans[t.id] = t.span
	}

	for _, id := range slices.Sorted(maps.Keys(spans)) {
		// No file is open during the pause, or Badger could not delete it on Windows.
		if err := pace(sizes[id]); err != nil {
			return err
		}
		err = cmp.Or(err, e.verifyTable(id, spans[id]))
	}
	return cmp.Or(err, e.recheckAll())
}
