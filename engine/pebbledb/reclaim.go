package pebbledb

import (
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
)

const (
	// lookInterval is the time between two looks at the deletions and the disk.
	lookInterval = time.Second

	// gatherLooks is how many looks deletions gather before they are compacted. On a nearly
	// full disk a pause of the writers ends that time.
	gatherLooks = 10

	// restShare is how many times its own duration the engine rests after compacting deletions,
	// while writes arrive and the disk has room.
	restShare = 20
)

// reclaimer compacts where deletions have gathered. Pebble alone compacts only when new tables
// push old ones down, so a store that deletes and then writes little would keep the space.
type reclaimer struct {
	*Engine
	looks   int       // since deletions were first seen; negative after a lack of room
	owed    bool      // tables may hold tombstones that deletions does not count
	rested  time.Time // the end of the rest
	lastSeq uint64    // at the last look
}

// reclaim runs until the engine closes or fails.
func (e *Engine) reclaim() {
	r := &reclaimer{Engine: e, owed: e.last.Load() > 0}
	for sleep(e.life, e.lookEvery) {
		if err := r.look(); errors.As(err, new(*engine.NoRoom)) {
			r.looks = -2 * gatherLooks
			e.opts.Logger.Warn("deleted rows cannot be compacted: the disk is too full; free some space or delete a range", "dir", e.room.dir)
		} // any other error has ended the engine
	}
}

func (r *reclaimer) look() error {
	short := r.room.short()
	if err := r.use(r.life, "start compactions", r.nudge); err != nil {
		return err
	}
	seq := r.last.Load()
	writing := seq != r.lastSeq
	r.lastSeq = seq
	all := r.deletions.summary()
	some := r.owed
	for i := range all {
		some = some || all[i].points+all[i].ranges > 0
	}
	if !some {
		return nil
	}
	if r.looks++; r.looks <= 0 || r.looks%gatherLooks != 0 && (writing || !short) {
		return nil
	}
	if writing && !short && time.Now().Before(r.rested) {
		return nil
	}
	ls, err := r.levels(r.life)
	if err != nil {
		return err
	}
	var gain uint64
	for _, cf := range engine.CFs {
		if d := &all[cf]; d.points+d.ranges > 0 {
			gain += ls.gainOf(d, d.span(cf))
		}
	}
	if r.owed || short && gain >= leastGain || ls.due(gain, time.Duration(r.looks)*lookInterval) {
		return r.compact(short)
	}
	return nil
}

func (r *reclaimer) compact(short bool) error {
	r.deletions.reset()
	began, before := time.Now(), r.Stats().DiskBytes
	steps, err := r.compactDeleted(r.life, func(ls levels, level int, t table) bool {
		return short && t.cut || ls.worthCompacting(level, t)
	})
	took := time.Since(began)
	r.looks, r.owed, r.rested = 0, err != nil, time.Now().Add(restShare*took)
	if err != nil || steps == 0 {
		return err
	}
	if err := r.awaitRemovals(r.life); err != nil {
		return err
	}
	r.opts.Logger.Info("deleted rows compacted", "bytes_before", before, "bytes_after", r.Stats().DiskBytes, "took", took)
	return nil
}
