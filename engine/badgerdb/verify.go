package badgerdb

import (
	"bytes"
	"fmt"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/y"

	"github.com/flotillakv/flotilla/engine"
)

// VerifyTables reads every block of every table and checks it against its checksum,
// which reading a key does not: a damaged block hides its keys without an error. It
// stops at the first damage.
func (e *Engine) VerifyTables() (err error) {
	e.inUse.RLock()
	defer e.inUse.RUnlock()
	if err := e.refusal(); err != nil {
		return err
	}
	defer func() { // Badger looks into the block that it could not make
		if r := recover(); r != nil {
			err = &engine.Corrupt{Where: "the tables", What: fmt.Sprint("a block cannot be read: ", r)}
		}
	}()
	if err := e.db.VerifyChecksum(); err != nil {
		return &engine.Corrupt{Where: "the tables", What: err.Error()}
	}
	return nil
}

// verifyRange returns *engine.Corrupt if damage may have hidden rows or tombstones from earlier
// reads of the stored keys in [from, to). The tables that those reads used are either still there,
// or were the input of a compaction.
func (e *Engine) verifyRange(from, to []byte) error {
	for _, t := range e.db.Tables() {
		if !overlaps(t, from, to) {
			continue
		}
		if err := e.checkTable(t.ID, from, to); err != nil {
			return err
		}
	}
	e.condemn(e.inputs.catchUp())
	select {
	case <-e.failed:
		return e.failure
	default:
		return nil
	}
}

// overlaps reports whether the range of a table overlaps the stored keys in [from, to).
func overlaps(t badger.TableInfo, from, to []byte) bool {
	return bytes.Compare(y.ParseKey(t.Right), from) >= 0 && bytes.Compare(y.ParseKey(t.Left), to) < 0
}
