package pebbledb

import (
	"time"

	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/env"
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

	// stuckPause is how long a compaction that did not fit is not repeated, unless rows are deleted
	// or the disk gets more room. A snapshot that has closed meanwhile may make it fit.
	stuckPause = 10 * time.Minute
)

// reclaimer compacts where deletions have gathered. Pebble alone compacts only when new tables
// push old ones down, so a store that deletes and then writes little would keep the space.
type reclaimer struct {
	*Engine
	looks   int       // since deletions were first seen; negative after a lack of room
	owed    bool      // tables may hold tombstones that deletions does not count
	rested  time.Time // the end of the rest
	lastSeq uint64    // at the last look

	stuckUntil time.Time // the end of the pause after a lack of room
	stuckFree  int64     // free bytes before the compaction that did not fit
}

// reclaim runs until the engine closes or fails.
func (e *Engine) reclaim() {
	r := &reclaimer{Engine: e, owed: e.last.Load() > 0}
	idle := &idleCompactor{Engine: e}
	for env.AwaitTick(e.life, env.Real(), e.lookEvery) == nil {
		_ = idle.look() // without room reads stay slower, and any other error has ended the engine
		if err := r.look(); errors.As(err, new(*engine.NoRoom)) {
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
	some := false
	for i := range all {
		some = some || all[i].points+all[i].ranges > 0
	}
	if !some && !r.owed {
		return nil
	}
	if r.looks++; r.looks <= 0 || r.looks%gatherLooks != 0 && (writing || !short) {
		return nil
	}
	if writing && !short && time.Now().Before(r.rested) {
		return nil
	}
	if !some && time.Now().Before(r.stuckUntil) && r.room.free()-r.stuckFree <= r.stuckFree/4 {
		return r.dropOnly()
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
		return r.compact()
	}
	return nil
}

// dropOnly removes the wholly deleted tables that a snapshot has kept at the last attempt.
func (r *reclaimer) dropOnly() error {
	r.looks = -2 * gatherLooks
	dropped, err := r.dropDeleted(r.life)
	if dropped > 0 {
		r.looks, r.stuckUntil = 0, time.Time{}
	}
	return err
}

func (r *reclaimer) compact() error {
	r.deletions.reset()
	began, before, free := time.Now(), r.Stats().DiskBytes, r.room.free()
	steps, err := r.compactDown(r.life, func(ls levels, level int, t table) bool {
		// Pebble takes some values of a cut table for garbage, and would rewrite their files in vain.
		return t.cut || ls.worthCompacting(level, t)
	})
	took := time.Since(began)
	r.looks, r.owed, r.rested = 0, err != nil, time.Now().Add(restShare*took)
	r.stuckUntil = time.Time{}
	if errors.As(err, new(*engine.NoRoom)) {
		r.looks, r.stuckUntil, r.stuckFree = -2*gatherLooks, time.Now().Add(stuckPause), free
	}
	if err != nil || steps == 0 {
		return err
	}
	if err := r.awaitRemovals(r.life); err != nil {
		return err
	}
	r.opts.Logger.Info("deleted rows compacted", "bytes_before", before, "bytes_after", r.Stats().DiskBytes, "took", took)
	return nil
}
