package badgerdb

import (
	"sync"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/flotillakv/flotilla/engine"
)

// fullMemtables tracks the memtables that wait to be flushed.
type fullMemtables struct {
	mu      sync.Mutex
	lasts   []uint64 // the sequence number of the last batch in each, oldest first
	written uint64   // Engine.inserted when the newest memtable began
}

// onRotated is called when a memtable is full and the next one begins.
func (e *Engine) onRotated() {
	e.checkRotation()
	e.full.mu.Lock()
	defer e.full.mu.Unlock()
	e.full.lasts = append(e.full.lasts, e.last.Load())
	e.full.written = e.inserted.Load()
}

// unflushed returns how many memtables wait, and how many bytes were written to the one after
// them.
func (f *fullMemtables) unflushed(durable, written uint64) (full int, bytes uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(f.lasts) > 0 && f.lasts[0] <= durable {
		f.lasts = f.lasts[1:]
	}
	return len(f.lasts), written - f.written
}

// Debt implements engine.Engine.
func (e *Engine) Debt() float64 {
	e.inUse.RLock()
	defer e.inUse.RUnlock()
	if e.refusal() != nil {
		return 0
	}
	full, bytes := e.full.unflushed(e.durable.Load(), e.inserted.Load())
	debt := debtOf(e.db.Opts(), e.db.Levels()[0].NumTables, float64(full)+min(1, float64(bytes)/float64(e.memtable.size)))
	e.brake.Observe(e.last.Load(), engine.Slack(debt, usualDebt, urgentDebt))
	return debt
}

// Level 0 is compacted at about usualDebt. A store slows its writers a little above urgentDebt.
const (
	usualDebt  = 0.3
	urgentDebt = 0.48
)

// Under the full brake, compactions build tablesPerWritten bytes of tables for each byte that
// writers add to memtables, which spreads one round of compactions over the time until the next.
// With few writes they build one table in each tablePause.
const (
	tablesPerWritten = 3
	tablePause       = time.Second
)

// pauseCompaction is called after a compaction has built a table. Badger builds up to five at a
// time for each compaction; while the brake is on, they go on one by one.
func (e *Engine) pauseCompaction() {
	e.braking.Lock()
	defer e.braking.Unlock()
	began, before := time.Now(), e.inserted.Load()
	paused := func() float64 {
		earned := float64(e.inserted.Load()-before) * tablesPerWritten / float64(e.opts.tableSize())
		return max(earned, float64(time.Since(began))/float64(tablePause))
	}
	for paused() < e.brake.Force() && !e.reclaimer.active.Load() {
		time.Sleep(tablePause / 100)
	}
}

// debtOf returns the debt for the given numbers of tables in level 0 and memtables that
// are not flushed. A writer waits when its memtable is full, one is being written, and
// the queue of those after it is full. Badger flushes none while level 0 has too many
// tables.
func debtOf(o badger.Options, level0 int, memtables float64) float64 {
	room := float64(o.NumMemtables + 2)
	return min(1, max(memtables/room, (float64(level0)+memtables)/(float64(o.NumLevelZeroTablesStall)+room)))
}
