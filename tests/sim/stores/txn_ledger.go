package stores

import (
	"encoding/binary"
	"maps"
	"math"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/sim"
)

// ledger knows the true outcome of every transaction, even if no message shows it. It takes each
// row from the first replica that applies it, and checks these rules:
//
//   - A transaction has one outcome and one commit time on all keys. An async commit has committed
//     once all of its keys have async locks, at the largest of their minimum commit times.
//   - A commit time, and the minimum of an async lock, is above every read of the key that a store
//     has answered. If a store has calculated it, it is within the bounds of the request.
//   - No version appears at or below a point up to which stores may delete.
//   - No key is locked or committed for a request that found the floor at or above its start.
type ledger struct {
	world *sim.World
	tally *sim.Tally

	known    map[uint64]*seen // by start timestamp
	keys     map[string]*ledgerKey
	sorted   []string        // of keys
	versions map[string]bool // rows that have been judged

	collectPoint uint64 // the latest that a store has been given
}

// seen is what requests and rows have shown of one transaction.
type seen struct {
	start   uint64
	primary string
	owner   *txnProcess
	writes  map[string]*write // by key

	least, most uint64 // the bounds of a calculated commit time
	ttl         uint64 // the least that a prewrite asked for
	renewed     uint64 // the most that a store has confirmed for the primary lock

	fellBack bool // a lock is not async, so readers may push the primary lock even if that is

	commit  uint64 // the outcome once decided is set; 0 is a rollback
	decided bool
	excused bool // its locks may remain
}

// write is what a transaction does to one key.
type write struct {
	txn      *seen
	value    []byte // empty for a deletion
	admitted bool   // a prewrite has found the floor below the start

	locked, async bool
	minCommit     uint64 // of an async lock
}

// ledgerKey is what has happened to one key.
type ledgerKey struct {
	commits []*write // the oldest first
	read    uint64   // the latest time of an answered read
}

func newLedger(w *sim.World, tally *sim.Tally, keys [][]byte) *ledger {
	l := &ledger{world: w, tally: tally, known: map[uint64]*seen{}, keys: map[string]*ledgerKey{}, versions: map[string]bool{}}
	for _, key := range keys {
		l.key(string(key))
	}
	return l
}

func (l *ledger) key(key string) *ledgerKey {
	if l.keys[key] == nil {
		i, _ := slices.BinarySearch(l.sorted, key)
		l.keys[key], l.sorted = &ledgerKey{}, slices.Insert(l.sorted, i, key)
	}
	return l.keys[key]
}

func (s *seen) write(key []byte) *write {
	if s.writes[string(key)] == nil {
		s.writes[string(key)] = &write{txn: s}
	}
	return s.writes[string(key)]
}

// enter records what a prewrite asks for.
func (l *ledger) enter(from *txnProcess, q *kvrpcpb.PrewriteRequest) {
	s := l.known[q.StartVersion]
	if s == nil {
		s = &seen{
			start: q.StartVersion, primary: string(q.PrimaryLock), owner: from, writes: map[string]*write{},
			least: q.MinCommitTs, most: q.MaxCommitTs, ttl: math.MaxUint64,
		}
		l.known[s.start] = s
	}
	s.ttl = min(s.ttl, q.LockTtl)
	s.write(q.PrimaryLock)
	for _, key := range q.Secondaries {
		s.write(key)
	}
	for _, m := range q.Mutations {
		s.write(m.Key).value = m.Value
		l.key(string(m.Key))
	}
}

// onBatch judges the rows that a batch has added to an engine.
func (l *ledger) onBatch(e engine.Engine, b *engine.Batch) {
	for _, op := range b.Ops() {
		var err error
		switch {
		case op.Delete:
		case op.CF == engine.Lock:
			err = l.onLock(op)
		case op.CF == engine.Write && !l.versions[string(op.Key)]:
			err = l.onVersion(e, op.Key)
		case op.CF == engine.Default && len(op.Value) <= mvcc.ValueInline:
			err = l.onMark(e, op.Key)
		}
		if err != nil {
			l.world.Fail("row %s %q: %v", op.CF, op.Key, err)
		}
	}
}

func (l *ledger) onLock(op engine.Op) error {
	lock, err := mvcc.DecodeLock(op.Key, op.Value)
	if err != nil {
		return err
	}
	key, _ := mvcc.DecodeKey(op.Key)
	s := l.known[lock.Start]
	w := s.write(key)
	if w.locked {
		if lock.Async != w.async || w.async && lock.MinCommit != w.minCommit && !s.fellBack {
			l.world.Fail("transaction %d changes the protocol or the calculated time of its lock on %q", s.start, key)
		}
		return nil
	}
	l.requireAdmitted(w, key)
	if w.locked, w.async = true, lock.Async; !w.async {
		s.fellBack = true
		return nil
	}
	w.minCommit = lock.MinCommit
	l.requireCalculated(s, string(key), w.minCommit)
	commit := uint64(0)
	for _, w := range s.writes { // the order does not matter
		if !w.async {
			return nil
		}
		commit = max(commit, w.minCommit)
	}
	l.tally.Counts[sim.AsyncCommits]++
	l.decide(s.start, commit)
	return nil
}

func (l *ledger) onVersion(e engine.Engine, row []byte) error {
	l.versions[string(row)] = true
	stored, commit := splitRow(row)
	if commit == frontRow {
		return nil
	}
	return withReader(e, func(r *mvcc.Reader) error {
		v, found, err := r.Version(stored, commit)
		if !found {
			return err
		}
		key, _ := mvcc.DecodeKey(stored)
		s := l.known[v.Start]
		if commit <= l.collectPoint {
			l.world.Fail("transaction %d commits %q at %d, and stores may already delete up to %d", s.start, key, commit, l.collectPoint)
		}
		if w := s.write(key); !w.locked {
			l.requireAdmitted(w, key)
			l.requireCalculated(s, string(key), commit)
			if !s.decided {
				l.tally.Counts[sim.OnePhaseCommits]++
			}
		}
		l.decide(s.start, commit)
		return nil
	})
}

func (l *ledger) onMark(e engine.Engine, row []byte) error {
	stored, start := splitRow(row)
	return withReader(e, func(r *mvcc.Reader) error {
		end, err := r.End(stored, start)
		if end.RolledBack {
			l.decide(start, 0)
		}
		return err
	})
}

// frontRow is the time of the row that precedes the versions of a key.
const frontRow = math.MaxUint64

// splitRow returns the encoded key and the time of a row; see kv/mvcc/FORMAT.md.
func splitRow(row []byte) (stored []byte, at uint64) {
	n := len(row) - 8
	return row[:n], ^binary.BigEndian.Uint64(row[n:])
}

func withReader(e engine.Engine, read func(*mvcc.Reader) error) error {
	view := e.Snapshot()
	defer view.Close()
	r := mvcc.NewReaderOf(view, nil, nil)
	defer func() { _ = r.Close() }() // of a state in memory
	return read(r)
}

func (l *ledger) requireAdmitted(w *write, key []byte) {
	if !w.admitted {
		l.world.Fail("transaction %d writes %q, and began at or below the region's floor", w.txn.start, key)
	}
}

func (l *ledger) requireCalculated(s *seen, key string, commit uint64) {
	if commit <= s.start || commit < s.least || s.most != 0 && commit > s.most {
		l.world.Fail("transaction %d gets the time %d on %q, and asked for %d to %d", s.start, commit, key, s.least, s.most)
	}
	l.requireUnread(s, key, commit)
}

func (l *ledger) requireUnread(s *seen, key string, commit uint64) {
	if read := l.key(key).read; commit <= read {
		l.world.Fail("transaction %d gets the time %d on %q, and a store has answered a read of it at %d", s.start, commit, key, read)
	}
}

// decide records an outcome, which must never change.
func (l *ledger) decide(start, commit uint64) {
	s := l.known[start]
	if s.decided {
		if s.commit != commit {
			l.world.Fail("transaction %d has the outcomes %d and %d (0 is a rollback)", start, s.commit, commit)
		}
		return
	}
	if s.decided, s.commit = true, commit; commit == 0 {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(s.writes)) {
		l.requireUnread(s, key, commit)
		l.key(key).commits = append(l.key(key).commits, s.writes[key])
	}
}

// mayBeCollected reports whether a transaction has committed, and stores may have deleted its
// versions since. It has no lock left then, so it is harmless that a resolver takes it for rolled back.
func (l *ledger) mayBeCollected(start uint64) bool {
	s := l.known[start]
	return s.commit != 0 && s.commit <= l.collectPoint
}
