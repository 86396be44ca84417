package badgerdb

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/dgraph-io/badger/v4"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/atomicfile"
)

// audit detects compactions that lose a table. In Badger 4.9.6 a compaction that cannot
// make one of its tables (no file handle left, a failed sync) continues without it and
// deletes the old ones: levels.go, subcompact, hands the error's value to Throttle.Done
// before there is one. The rows of that table are lost silently. But Badger logs, for
// each table before it is made, how many keys are in it, and when the compaction is
// done. So each announced table must have existed.
//
// The table need not exist any more. A compaction excludes others only from the old
// tables of its target level, so a second compaction may consume a new table before the
// first reports that it is done. The second announces its own output before that, so
// listing the tables at each announcement misses none.
type audit struct {
	mu        sync.Mutex
	tables    func() []badger.TableInfo // as they are now; nil until the engine is open
	announced map[int][]int             // keys of the tables to come, by compactor
	seen      map[uint64]int            // keys of a table; 0 once it is accounted for
}

// Badger's log messages about compactions and flushes.
const (
	msgTable     = "[%d] LOG Compact. Added %d keys. Skipped %d keys. Iteration took: %v"
	msgCompacted = "[Compactor: %d] Compaction for level: %d DONE"
	msgStalled   = "L0 was stalled for %s\n" // logged for stalls of a second or more
	msgRotated   = "Flushing memtable, mt.size=%d size of flushChan: %d\n"
	msgDropping  = "Dropping prefix at level %d (%d tableGroups)"
	msgDropped   = "DropPrefix done"
	msgFlatten   = "\n" // before each compaction of Flatten, in the caller's goroutine
)

// dropCompactor is the number under which DropPrefix compacts level 0. Before that it rewrites
// tables of the deeper levels under the number 0, and logs no end of those compactions.
const dropCompactor = 174

// begin accounts for the tables that are there when the engine opens.
func (a *audit) begin(tables func() []badger.TableInfo) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.tables = tables
	a.settle()
}

// settle accounts for all tables, when none is pending.
func (a *audit) settle() {
	a.announced = map[int][]int{}
	a.seen = map[uint64]int{}
	for _, t := range a.tables() {
		a.seen[t.ID] = 0
	}
}

// look notes the tables that are new.
func (a *audit) look() {
	for _, t := range a.tables() {
		if _, ok := a.seen[t.ID]; !ok {
			a.seen[t.ID] = int(t.KeyCount)
		}
	}
}

func (a *audit) tableAnnounced(compactor, keys int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.tables == nil {
		return
	}
	a.look()
	if keys > 0 { // else there will be none
		a.announced[compactor] = append(a.announced[compactor], keys)
	}
}

// compacted accounts for the tables a compactor has announced.
func (a *audit) compacted(compactor int) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.tables == nil {
		return nil
	}
	a.look()
	for _, keys := range a.announced[compactor] {
		id, found := a.unaccounted(keys)
		if !found {
			return &engine.Corrupt{
				Where: "the tables",
				What:  fmt.Sprintf("a compaction lost a table with %d keys, it could not be written", keys),
			}
		}
		a.seen[id] = 0
	}
	delete(a.announced, compactor)
	if len(a.announced) == 0 {
		a.settle()
	}
	return nil
}

func (a *audit) unaccounted(keys int) (id uint64, found bool) {
	for id, has := range a.seen {
		if has == keys {
			return id, true
		}
	}
	return 0, false
}

// onAnnounced is called when a compaction has merged the rows of a table, which has so many keys.
func (e *Engine) onAnnounced(compactor, keys int) {
	e.audit.tableAnnounced(compactor, keys)
	e.condemn(e.inputs.note(compactor, true))
	if keys > 0 {
		e.beforeTable()
	}
}

// onCompacted fails the engine if the compaction has lost a table, or has read a damaged one.
func (e *Engine) onCompacted(compactor int) {
	e.compactions.Add(1)
	e.condemn(e.audit.compacted(compactor))
	e.condemn(e.inputs.note(compactor, false))
	e.noteAnchor()
}

// condemn fails the engine, unless err is nil. If a compaction has lost rows, the engine cannot
// recover them, so the directory must not be opened again.
func (e *Engine) condemn(err error) {
	if errors.As(err, new(*engine.Corrupt)) {
		if markErr := markDamaged(e.dir, err); markErr != nil {
			err = errors.Wrapf(err, "not marked: %v", markErr)
		}
	}
	if err != nil {
		_ = e.fail(err)
	}
}

// damagedFile records why the directory must not be opened.
const damagedFile = "ENGINE.DAMAGED"

func markDamaged(dir string, why error) error {
	f, err := os.Create(filepath.Join(dir, damagedFile))
	if err != nil {
		return err
	}
	if _, err = f.WriteString(why.Error() + "\n"); err == nil {
		err = f.Sync()
	}
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return err
	}
	return atomicfile.SyncDir(dir)
}

func refuseDamaged(dir string) error {
	why, err := os.ReadFile(filepath.Join(dir, damagedFile))
	switch {
	case os.IsNotExist(err):
		return nil
	case err != nil:
		return errors.Wrap(err, "read the engine's directory")
	default:
		return &engine.Corrupt{Where: dir, What: "damaged earlier: " + strings.TrimSpace(string(why))}
	}
}
