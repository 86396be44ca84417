package badgerdb

import (
	"math"
	"sync"

	"github.com/dgraph-io/badger/v4"
)

// inputs checks the tables that compactions have read. Badger copies damaged blocks as it finds
// them, and gives the copies correct checksums. After that no check could tell that rows or
// tombstones are missing.
//
// Badger does not say which tables a compaction reads, and deletes them when it ends. An open
// iterator keeps all tables on the disk. So one is held while compactions run, and the tables that
// have left the database are checked before it is closed. If the process dies in the moment between
// the end of a compaction and that check, its input stays unchecked.
type inputs struct {
	mu      sync.Mutex
	check   func(table uint64) error
	db      *badger.DB // nil until the engine is open
	running map[int]bool
	damage  error // the first error of a check
	frozen  bool  // Badger cannot open an iterator now

	pin    *badger.Iterator // nil: no compaction runs
	pinned []badger.TableInfo
}

func (in *inputs) begin(db *badger.DB, check func(table uint64) error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.check, in.db, in.running = check, db, map[int]bool{}
}

// note records whether a compactor is at work, and checks the tables that have left.
func (in *inputs) note(compactor int, running bool) error {
	in.mu.Lock()
	defer in.mu.Unlock()
	switch {
	case in.db == nil:
		return nil
	case compactor == dropCompactor:
		// The others have stopped, and the caller of DropPrefix has checked its input. The
		// tables that it drops must leave the disk now, because the rest may need their space.
		in.release()
		return nil
	case running:
		in.running[compactor] = true
	default:
		delete(in.running, compactor)
	}
	return in.renew()
}

// catchUp checks the tables that have left since the last call of any method.
func (in *inputs) catchUp() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.pin == nil {
		return in.damage
	}
	return in.renew()
}

// freeze must be called before DropPrefix and Close, which wait for the compactors and let nobody
// open an iterator. thaw must be called afterwards.
func (in *inputs) freeze() error {
	in.mu.Lock()
	defer in.mu.Unlock()
	err := in.replace(in.newPin())
	in.frozen = true
	return err
}

func (in *inputs) thaw() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.frozen = false
	if len(in.running) == 0 {
		in.release()
	}
}

func (in *inputs) renew() error {
	switch {
	case in.frozen:
		return in.replace(in.pin)
	case len(in.running) == 0:
		return in.replace(nil)
	default:
		return in.replace(in.newPin())
	}
}

func (in *inputs) newPin() *badger.Iterator {
	return in.db.NewTransactionAt(math.MaxUint64, false).NewIterator(badger.IteratorOptions{})
}

// replace checks the tables that only the present iterator keeps, and goes on with another one.
func (in *inputs) replace(pin *badger.Iterator) error {
	tables := in.db.Tables()
	present := make(map[uint64]bool, len(tables))
	for _, t := range tables {
		present[t.ID] = true
	}
	for _, t := range in.pinned {
		if !present[t.ID] && in.damage == nil {
			in.damage = in.check(t.ID)
		}
	}
	if pin != in.pin {
		in.release()
	}
	if in.pin = pin; pin != nil {
		in.pinned = tables
	}
	return in.damage
}

func (in *inputs) release() {
	if in.pin != nil {
		in.pin.Close()
	}
	in.pin, in.pinned = nil, nil
}
