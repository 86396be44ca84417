package badgerdb

import (
	"cmp"
	"log/slog"
	"sync"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/pkg/errors"
)

// logTest counts what the logger recognizes while a small database in memory flushes and compacts.
type logTest struct {
	db      *badger.DB
	version uint64

	mu   sync.Mutex
	seen logEvents
}

type logEvents struct {
	rotations, flattens int
	keys, ends          int // of ordinary compactions
	dropKeys, dropEnds  int // of those in DropPrefix
	failure             error
}

// testLog returns an error unless the logger recognizes the messages that the engine's safety
// depends on. Tests use wrap to change the messages.
func testLog(wrap func(badger.Logger) badger.Logger) (err error) {
	var t logTest
	o := Options{MemtableBytes: minMemtableBytes}.badger("", minMemtableBytes, nil)
	t.db, err = openBadger(o.WithInMemory(true).WithNumCompactors(0).WithLogger(wrap(t.logger())))
	if err != nil {
		return err
	}
	defer func() { err = cmp.Or(err, t.db.Close()) }()

	for _, step := range []func() error{t.dropInLevel0, t.dropBelowLevel0, t.fillMemtable, t.flatten} {
		t.record(func() { t.seen = logEvents{} })
		if err := cmp.Or(step(), t.events().failure); err != nil {
			return err
		}
	}
	return nil
}

func (t *logTest) dropInLevel0() error {
	if err := cmp.Or(t.put("a", 0), t.put("b", 0), t.put("c", 0), t.put("d", 0), t.db.DropPrefix([]byte("d"))); err != nil {
		return err
	}
	if seen := t.events(); seen.dropKeys != 3 || seen.dropEnds != 1 {
		return errors.New("it does not log the compaction of level 0 as expected")
	}
	return nil
}

func (t *logTest) dropBelowLevel0() error {
	if err := t.db.DropPrefix([]byte("c")); err != nil {
		return err
	}
	if seen := t.events(); seen.dropKeys != 2 || seen.dropEnds != 1 {
		return errors.New("it does not log the removal of a prefix as expected")
	}
	return nil
}

func (t *logTest) fillMemtable() error {
	const rows = 16
	for range rows + 2 {
		if err := t.put("a", minMemtableBytes/rows); err != nil {
			return err
		}
	}
	if t.events().rotations != 1 {
		return errors.New("it does not log a full memtable as expected")
	}

	for began := time.Now(); len(t.db.Tables()) < 2; time.Sleep(time.Millisecond) {
		if time.Since(began) > time.Minute {
			return errors.New("it does not flush a full memtable")
		}
	}
	return nil
}

func (t *logTest) flatten() error {
	if err := t.db.Flatten(1); err != nil {
		return err
	}

	keys := 0
	for _, table := range t.db.Tables() {
		keys += int(table.KeyCount)
	}
	if seen := t.events(); seen.flattens != 2 || seen.keys != keys || seen.ends != 1 {
		return errors.New("it does not log a compaction as expected")
	}
	return nil
}

func (t *logTest) put(key string, valueBytes int) error {
	t.version++
	txn := t.db.NewTransactionAt(t.version, true)
	return cmp.Or(txn.Set([]byte(key), make([]byte, valueBytes)), txn.CommitAt(t.version, nil))
}

func (t *logTest) logger() *logger {
	count := func(compactor, n int, ordinary, inDrop *int) {
		t.record(func() {
			if compactor == dropCompactor {
				*inDrop += n
			} else {
				*ordinary += n
			}
		})
	}
	return &logger{
		log:         slog.New(slog.DiscardHandler),
		onFailure:   func(err error) { t.record(func() { t.seen.failure = err }) },
		onStalled:   func() {},
		onRotated:   func() { t.record(func() { t.seen.rotations++ }) },
		onFlatten:   func() { t.record(func() { t.seen.flattens++ }) },
		onAnnounced: func(compactor, keys int) { count(compactor, keys, &t.seen.keys, &t.seen.dropKeys) },
		onCompacted: func(compactor int) { count(compactor, 1, &t.seen.ends, &t.seen.dropEnds) },
	}
}

func (t *logTest) record(change func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change()
}

func (t *logTest) events() logEvents {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.seen
}
