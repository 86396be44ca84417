package pebbledb

import "time"

const (
	// idleLayers is the number of layers in level 0 from which an idle engine compacts it.
	idleLayers = 4

	// The engine is idle when less than one in idleShare bytes of a memtable was written during
	// the last idleLooks looks.
	idleLooks = 10
	idleShare = 16
)

// idleCompactor empties level 0 while there are few writes. Every read searches all of its layers,
// and pebble leaves up to level0Compact of them until further writes arrive.
type idleCompactor struct {
	*Engine
	totals [idleLooks]int64 // the bytes written up to each of the last looks
	looks  int
	rested time.Time // the end of the rest
}

// look compacts level 0 if that is due. It leaves the rest undone when the writers return.
func (c *idleCompactor) look() error {
	slot := &c.totals[c.looks%idleLooks]
	before := *slot
	*slot = c.unflushed.total.Load()
	c.looks++
	idle := func() bool { return c.unflushed.total.Load()-before < c.opts.memtableSize()/idleShare }
	if c.looks <= idleLooks || !idle() || time.Now().Before(c.rested) || c.room.short() {
		return nil
	}
	var layers int32
	err := c.use(c.life, "count layers", func() error {
		layers = c.db.Metrics().Levels[0].Sublevels
		return nil
	})
	if err != nil || layers < idleLayers {
		return err
	}
	began := time.Now()
	_, err = c.compactDown(c.life, func(_ levels, level int, _ table) bool { return level == 0 && idle() })
	pause := restShare * time.Since(began)
	if err != nil {
		pause = max(pause, stuckPause)
	}
	c.rested = time.Now().Add(pause)
	return err
}
