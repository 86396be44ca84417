package badgerdb

import (
	"fmt"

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
