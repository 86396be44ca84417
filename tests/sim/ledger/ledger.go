package ledger

import (
	"bytes"
	"maps"
	"math"
	"slices"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/tests/sim"
)

// A Ledger judges the rows and messages of one run. It reports its findings to the world.
type Ledger struct {
	world *sim.World
	tally *sim.Tally
	now   func() uint64 // the scheduler's last timestamp

	known    map[uint64]*seen // by start timestamp
	keys     map[string]*keyState
	sorted   []string        // of keys
	versions map[string]bool // rows that have been judged

	resolved uint64 // the latest that all stores have reported

	CollectPoint uint64 // the latest that a store has been given

	// First is the first stored key that the ledger judges. Earlier ones belong to package watches.
	First []byte

	// OnVersion sees each version once, when the first replica applies it. It may be nil.
	OnVersion func(key string, v mvcc.Version)

	stores Client // the owner of the transactions that delete due keys
}

// A Client is a process that sends requests. Its address identifies it.
type Client struct {
	Dead      bool
	Scheduler bool // it ends locks for garbage collection
}

// seen is what requests and rows have shown of one transaction.
type seen struct {
	start   uint64
	primary string
	owner   *Client
	writes  map[string]*write // by key
	locks   map[string]int    // for each key, the machine that was last asked for a pessimistic lock

	least, most uint64 // the bounds of a calculated commit time
	ttl         uint64 // the least that a prewrite asked for
	renewed     uint64 // the most that a store has confirmed for the primary lock
	renewedKey  string // of that lock; earlier requests may have named another primary key

	fellBack bool // a lock is not async, so readers may push the primary lock even if that is

	commit  uint64 // the outcome once decided is set; 0 is a rollback
	decided bool
	excused bool // its locks may remain

	pessimistic bool // its prewrites have a for_update_ts
	released    bool // a pessimistic lock may be gone, and with it the time of its heartbeats
	abandoned   bool // a store has told a resolver that its pessimistic locks may go
}

// write is what a transaction does to one key.
type write struct {
	txn      *seen
	value    []byte // empty for a deletion
	lockOnly bool   // it changes nothing
	closed   uint64 // a replica without its lock was closed at this time
	admitted bool   // a prewrite has found the floor below the start

	locked, async bool
	minCommit     uint64 // of an async lock
}

// keyState is what has happened to one key.
type keyState struct {
	commits []*write // the oldest first
	read    uint64   // the latest time of an answered read
	closed  uint64   // the latest of any replica

	pending []*write // without an outcome
	last    uint64   // the latest commit, also of a transaction that has only locked the key
}

// New returns the ledger of a run with these keys. The function now returns the scheduler's last timestamp.
func New(w *sim.World, tally *sim.Tally, keys [][]byte, now func() uint64) *Ledger {
	l := &Ledger{world: w, tally: tally, now: now, known: map[uint64]*seen{}, keys: map[string]*keyState{}, versions: map[string]bool{}}
	for _, key := range keys {
		l.key(string(key))
	}
	return l
}

func (l *Ledger) key(key string) *keyState {
	if l.keys[key] == nil {
		i, _ := slices.BinarySearch(l.sorted, key)
		l.keys[key], l.sorted = &keyState{}, slices.Insert(l.sorted, i, key)
	}
	return l.keys[key]
}

// begin returns the transaction of a request that asks for locks with a time to live.
func (l *Ledger) begin(from *Client, start, ttl uint64) *seen {
	if l.known[start] == nil {
		l.known[start] = &seen{start: start, owner: from, writes: map[string]*write{}, locks: map[string]int{}, ttl: math.MaxUint64}
	}
	s := l.known[start]
	s.ttl = min(s.ttl, ttl)
	return s
}

func (s *seen) write(key []byte) *write { return s.writes[string(key)] }

// enter records what a prewrite asks for.
func (l *Ledger) enter(from *Client, q *kvrpcpb.PrewriteRequest) {
	s := l.begin(from, q.StartVersion, q.LockTtl)
	if len(s.writes) == 0 {
		s.primary, s.least, s.most, s.pessimistic = string(q.PrimaryLock), q.MinCommitTs, q.MaxCommitTs, q.ForUpdateTs != 0
	}
	add := func(key []byte) *write {
		if k := l.key(string(key)); s.write(key) == nil {
			s.writes[string(key)] = &write{txn: s, closed: k.closed}
			if !s.decided {
				k.pending = append(k.pending, s.write(key))
			}
		}
		return s.write(key)
	}
	add(q.PrimaryLock)
	for _, key := range q.Secondaries {
		add(key)
	}
	for _, m := range q.Mutations {
		w := add(m.Key)
		w.value, w.lockOnly = m.Value, m.Op == kvrpcpb.Op_Lock
	}
}

// OnBatch judges the rows that a batch has added to an engine.
func (l *Ledger) OnBatch(e engine.Engine, b *engine.Batch) {
	for _, op := range b.Ops() {
		var err error
		switch {
		case op.Delete, bytes.Compare(op.Key, l.First) < 0:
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

func (l *Ledger) onLock(op engine.Op) error {
	lock, err := mvcc.DecodeLock(op.Key, op.Value)
	if err != nil || lock.Kind == mvcc.Pessimistic {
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

func (l *Ledger) onVersion(e engine.Engine, row []byte) error {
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
		if commit <= l.CollectPoint {
			l.world.Fail("transaction %d commits %q at %d, and stores may already delete up to %d", s.start, key, commit, l.CollectPoint)
		}
		if commit <= l.resolved {
			l.world.Fail("transaction %d commits %q at %d, and all stores have reported the resolved time %d", s.start, key, commit, l.resolved)
		}
		if w := s.write(key); !w.locked {
			l.requireAdmitted(w, key)
			l.requireCalculated(s, string(key), commit)
			if !s.decided {
				l.tally.Counts[sim.OnePhaseCommits]++
			}
		}
		l.decide(s.start, commit)
		if l.OnVersion != nil {
			l.OnVersion(string(key), v)
		}
		return nil
	})
}

func (l *Ledger) onMark(e engine.Engine, row []byte) error {
	stored, start := splitRow(row)
	return withReader(e, func(r *mvcc.Reader) error {
		end, err := r.End(stored, start)
		if end.RolledBack || end.Commit != 0 { // a key that was only locked has no version
			l.decide(start, end.Commit)
		}
		return err
	})
}

func (l *Ledger) requireAdmitted(w *write, key []byte) {
	if !w.admitted {
		l.world.Fail("transaction %d writes %q, and began at or below the region's floor", w.txn.start, key)
	}
}

func (l *Ledger) requireCalculated(s *seen, key string, commit uint64) {
	if commit <= s.start || commit < s.least || s.most != 0 && commit > s.most {
		l.world.Fail("transaction %d gets the time %d on %q, and asked for %d to %d", s.start, commit, key, s.least, s.most)
	}
	l.requireUnread(s, key, commit)
}

func (l *Ledger) requireUnread(s *seen, key string, commit uint64) {
	switch w, read := s.writes[key], l.key(key).read; {
	case w.lockOnly:
	case commit <= read:
		l.world.Fail("transaction %d gets the time %d on %q, and a store has answered a read of it at %d", s.start, commit, key, read)
	case commit <= w.closed:
		l.world.Fail("transaction %d gets the time %d on %q, and a replica without its lock was closed at %d", s.start, commit, key, w.closed)
	}
}

// decide records an outcome, which must never change.
func (l *Ledger) decide(start, commit uint64) {
	s := l.known[start]
	if s.decided {
		if s.commit != commit {
			l.world.Fail("transaction %d has the outcomes %d and %d (0 is a rollback)", start, s.commit, commit)
		}
		return
	}
	s.decided, s.commit = true, commit
	for _, key := range slices.Sorted(maps.Keys(s.writes)) {
		k, w := l.key(key), s.writes[key]
		if k.pending = slices.DeleteFunc(k.pending, func(other *write) bool { return other == w }); commit == 0 {
			continue
		}
		l.requireUnread(s, key, commit)
		if k.last >= commit || k.last > start && !s.pessimistic {
			l.world.Fail("transaction %d commits %q at %d, over a commit at %d", start, key, commit, k.last)
		}
		if k.last = commit; !w.lockOnly {
			k.commits = append(k.commits, w)
		}
	}
}

// Outcome returns the commit time of a transaction, or 0. It reports false if no request has named it.
func (l *Ledger) Outcome(start uint64) (commit uint64, known bool) {
	if s := l.known[start]; s != nil {
		return s.commit, true
	}
	return 0, false
}

// mayBeCollected reports whether a transaction has committed, and stores may have deleted its
// versions since. It has no lock left then, so it is harmless that a resolver takes it for rolled back.
func (l *Ledger) mayBeCollected(start uint64) bool {
	s := l.known[start]
	return s.commit != 0 && s.commit <= l.CollectPoint
}
