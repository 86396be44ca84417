package pebbledb

import (
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/flotillakv/flotilla/env"
)

// garbageRatio is the part of the value files that may be garbage, and compactedRatio is that part
// after Compact.
const (
	garbageRatio   = 0.5
	compactedRatio = 0.05
)

// valueFileAge returns the age from which a value file may be rewritten. Many younger ones become
// garbage entirely. Smaller memtables turn over sooner.
func (o Options) valueFileAge() time.Duration {
	return time.Duration(float64(time.Minute) * min(1, float64(o.MemtableBytes)/defaultMemtableBytes))
}

// apart returns the value separation policy. Values are rewritten when their files hold
// too much garbage, but not because a table's values are spread over many files: each
// value is read separately anyway.
func (e *Engine) apart() pebble.ValueSeparationPolicy {
	ratio := garbageRatio
	switch {
	case e.room.noValueFile():
		ratio = 1 // never
	case e.thorough.Load() > 0:
		ratio = compactedRatio
	}
	return pebble.ValueSeparationPolicy{
		Enabled:               true,
		MinimumSize:           e.opts.ApartBytes,
		MaxBlobReferenceDepth: 10_000,
		RewriteMinimumAge:     e.opts.valueFileAge(),
		TargetGarbageRatio:    ratio,
	}
}

// garbageOf returns the part of the value files that no table refers to.
func garbageOf(m *pebble.Metrics) float64 {
	all := m.BlobFiles.ValueSize
	return float64(all-min(all, m.BlobFiles.ReferencedValueSize)) / float64(all+1)
}

// nudge makes pebble look for a compaction, as it does when its oldest snapshot closes. An idle
// database does not notice that a value file has become old enough to be rewritten.
func (e *Engine) nudge() error {
	e.room.measure()
	e.views.retire()
	return e.db.NewSnapshot().Close()
}

// rewriteValueFiles waits until pebble has rewritten the value files that hold garbage.
func (e *Engine) rewriteValueFiles(ctx context.Context) error {
	e.thorough.Add(1)
	defer e.thorough.Add(-1)
	aged := time.Now().Add(e.opts.valueFileAge() + time.Second) // pebble counts whole seconds

	enough := int64(-1) // a limit to the rewrites, because writers may make new garbage for ever
	for idle, turned := 0, false; idle < 3; _ = env.Real().Sleep(ctx, 20*time.Millisecond) {
		var m *pebble.Metrics
		err := e.use(ctx, "rewrite value files", func() error {
			defer func() { m = e.db.Metrics() }()
			return e.nudge()
		})
		if err != nil {
			return err
		}
		if enough < 0 {
			enough = e.rewrites.Load() + int64(m.BlobFiles.LiveCount)
		}
		switch {
		case garbageOf(m) <= compactedRatio || e.rewrites.Load() >= enough:
			return nil
		case e.room.noValueFile() || e.room.paused():
			return e.room.full()
		case m.Compact.NumInProgress > 0 || time.Now().Before(aged):
			idle = 0
		case !turned: // behind an open snapshot a nudge does nothing, but a flush does
			if err := e.turnMemtable(ctx); err != nil {
				return err
			}
			turned = true
		default:
			idle++
		}
	}
	return nil
}
