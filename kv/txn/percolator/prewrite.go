package percolator

import (
	"bytes"

	"github.com/flotillakv/flotilla/kv/mvcc"
)

// Protocol is the way in which a transaction wants to commit.
type Protocol uint8

const (
	TwoPhase Protocol = iota
	Async             // the transaction is committed once all of its keys are locked
	OnePhase          // the prewrite has all keys of the transaction, and commits them
)

// Prewrite is the first phase of a commit.
type Prewrite struct {
	Start     uint64
	Primary   []byte
	Mutations []Mutation
	TTL       uint64 // milliseconds
	TxnSize   uint64
	MinCommit uint64
	Assert    bool // check assertions
	Unchecked bool // newer versions do not conflict

	ForUpdate uint64 // not 0 in a pessimistic transaction: the time of its latest lock
	Retry     bool   // the client has sent the request before

	Protocol    Protocol
	Secondaries [][]byte // of Async, with the primary key: all other keys of the transaction

	// MaxCommit is the largest commit time that the store may calculate. Above it, or if
	// the store cannot calculate one now, the transaction falls back to TwoPhase. A client
	// that sends 0 cannot fall back.
	MaxCommit uint64
}

// Plan is what a prewrite has found on its keys, and still has to write.
type Plan struct {
	// Protocol is TwoPhase if an earlier copy of the request has fallen back.
	Protocol Protocol
	// Least is the smallest commit time that the transaction's own times and the newest
	// versions allow. If the plan is Done, it is the answer to the request.
	Least uint64

	prewrite *Prewrite
	fresh    []fresh
}

// fresh is a key that the transaction has not prewritten before.
type fresh struct {
	key      Key
	mutation *Mutation
	front    mvcc.Front
	replaces kept
}

// kept is what the lock of a prewrite takes over from the pessimistic lock that it replaces.
type kept struct {
	ttl       uint64 // 0: there is no such lock
	minCommit uint64 // a reader may have pushed it
}

// Done reports whether nothing is left to write.
func (l *Plan) Done() bool { return len(l.fresh) == 0 }

// Plan checks all keys, so that the client learns of all locks at once. Requests may be
// duplicated and delayed, so the transaction's own records count before any conflict, and
// a repeated request gets the answer of the first.
// REQUIRES: keys[i] is the key of p.Mutations[i].
func (p *Prewrite) Plan(r *mvcc.Reader, keys []Key) (Plan, error) {
	plan := Plan{Protocol: p.Protocol, Least: max(p.Start+1, p.ForUpdate+1, p.MinCommit), prewrite: p, fresh: make([]fresh, 0, len(keys))}
	var met obstacles
	writes, held, promised := 0, 0, uint64(0)
	for i, k := range keys {
		m := &p.Mutations[i]
		if m.Op != CheckNotExists {
			writes++
		}
		s, err := p.look(r, k, m)
		switch {
		case err != nil:
			return Plan{}, err
		case s.committed != 0:
			return Plan{Protocol: p.Protocol, Least: s.committed}, nil
		case s.obstacle != nil:
			met.add(s.obstacle)
		case s.held:
			if m.Op != CheckNotExists {
				held, promised = held+1, max(promised, s.least)
			}
			if !s.async || p.Protocol != Async {
				plan.Protocol = TwoPhase
			}
		case m.Op != CheckNotExists:
			plan.fresh = append(plan.fresh, fresh{k, m, s.front, s.replaces})
		}
		plan.Least = max(plan.Least, s.least)
	}
	if held > 0 && held == writes { // the checks passed when the locks were written
		plan.Least = promised
		return plan, nil
	}
	return plan, met.err()
}

// state is what a prewrite finds on one key.
type state struct {
	held, async bool   // the transaction's own prewrite lock is there
	committed   uint64 // the transaction's own commit is there
	obstacle    error
	least       uint64 // commit time
	front       mvcc.Front
	replaces    kept
}

func (p *Prewrite) look(r *mvcc.Reader, k Key, m *Mutation) (s state, err error) {
	lock, locked, err := r.Lock(k.Stored)
	if locked && lock.Start == p.Start && lock.Kind == mvcc.Pessimistic {
		return p.lookLocked(r, k, m, &lock)
	}
	if err != nil || locked && lock.Start == p.Start {
		return state{held: true, async: lock.Async, least: lock.MinCommit}, err
	}
	if !locked && m.Check != CheckLock && p.Start > r.Floor && p.blind(m) && r.Quiet != nil && r.Quiet(k.Stored, p.Start) {
		return s, nil
	}
	front, newest, found, err := r.Latest(k.Stored)
	if err != nil {
		return s, err
	}
	end, err := r.EndBelow(k.Stored, p.Start, front, newest, found)
	switch {
	case err != nil:
		return s, err
	case end.RolledBack:
		s.obstacle = &WriteConflict{Start: p.Start, ConflictStart: p.Start, ConflictCommit: p.Start, Key: k.User, Primary: p.Primary, RolledBack: true}
	case end.Commit != 0:
		s.committed = end.Commit
	case p.Start <= r.Floor:
		s.obstacle = &TooOld{Asked: p.Start, Floor: r.Floor}
	case locked:
		s.obstacle = p.blocked(k, m, lock)
	default:
		s.obstacle = p.check(k, m, front, newest, found)
	}
	if s.front = front; m.Op != CheckNotExists {
		s.least = max(newest.Commit, front.Locked) + 1
	}
	return s, nil
}

// lookLocked is look for a key that has the transaction's pessimistic lock. That lock has kept all
// conflicts away, so most mutations need no other row.
func (p *Prewrite) lookLocked(r *mvcc.Reader, k Key, m *Mutation, lock *mvcc.Lock) (s state, err error) {
	s.least, s.replaces = max(lock.ForUpdate+1, lock.MinCommit), kept{lock.TTL, lock.MinCommit}
	switch {
	case p.ForUpdate == 0:
		s.obstacle = &LockRejected{Start: p.Start, Why: NotOptimistic}
	case p.Start <= r.Floor:
		s.obstacle = &TooOld{Asked: p.Start, Floor: r.Floor}
	case m.LockedAt != 0 && m.LockedAt != lock.ForUpdate:
		// The lock may have expired, and a late copy of its request may have forced a new one over
		// the commit of another transaction.
		s.obstacle = &LockRejected{Start: p.Start, Why: Replaced}
	case m.Check != CheckLock:
		// The client does not know of this lock, which may have been forced over a later commit.
		front, newest, found, err := r.Latest(k.Stored)
		s.front, s.obstacle = front, p.check(k, m, front, newest, found)
		return s, err
	case !p.blind(m):
		front, newest, found, err := r.Latest(k.Stored)
		s.front, s.obstacle = front, p.checkExistence(k, m, newest, found)
		return s, err
	}
	return s, nil
}

// blocked returns the error for a key that another transaction has locked.
func (p *Prewrite) blocked(k Key, m *Mutation, lock mvcc.Lock) error {
	if m.Check == CheckLock {
		return &LockRejected{Start: p.Start, Why: Lost}
	}
	if p.ForUpdate != 0 && lock.Kind == mvcc.Pessimistic {
		// The holder may wait for this transaction, and the deadlock detector does not know of
		// prewrites. Without a time to live, the client rolls the holder back at once.
		lock.TTL = 0
	}
	return &Locked{Key: k.User, Lock: lock}
}

// blind reports whether a mutation needs nothing of the key's older rows.
func (p *Prewrite) blind(m *Mutation) bool {
	return (m.Op == Put || m.Op == Delete) && (!p.Assert || m.Assertion == NoAssertion)
}

// obstacles collects the errors of a prewrite's keys.
type obstacles struct {
	tooOld          error
	met, assertions KeyErrors
}

func (o *obstacles) add(err error) {
	switch err.(type) {
	case *TooOld:
		o.tooOld = err
	case *AssertionFailed:
		o.assertions = append(o.assertions, err)
	default:
		o.met = append(o.met, err)
	}
}

func (o *obstacles) err() error {
	switch {
	case o.tooOld != nil:
		return o.tooOld
	case len(o.met) > 0: // an assertion may have failed for the same reason
		return o.met
	case len(o.assertions) > 0:
		return o.assertions
	}
	return nil
}

// Write adds the plan's rows. commit is the time that the store has calculated, or 0 for
// TwoPhase.
func (l *Plan) Write(w *mvcc.Writes, commit uint64) {
	p := l.prewrite
	for _, f := range l.fresh {
		lock := mvcc.Lock{
			Kind: f.mutation.Op.kind(), Start: p.Start, Primary: p.Primary, TTL: max(p.TTL, f.replaces.ttl, 1), TxnSize: p.TxnSize,
			MinCommit: max(p.MinCommit, f.replaces.minCommit, commit), Value: f.mutation.Value, Async: commit != 0,
			Deadline: f.mutation.Deadline,
		}
		if commit != 0 && l.Protocol == OnePhase {
			w.CommitUnlocked(f.key.Stored, lock, f.front, commit)
			if f.replaces.ttl != 0 {
				w.Unlock(f.key.Stored)
			}
			continue
		}
		if lock.Async && bytes.Equal(f.key.User, p.Primary) {
			lock.Secondaries = p.Secondaries
		}
		w.Lock(f.key.Stored, lock)
	}
}

// check compares a mutation with the commits of other transactions.
func (p *Prewrite) check(k Key, m *Mutation, front mvcc.Front, newest mvcc.Version, found bool) error {
	since, reason := p.Start, Optimistic
	switch {
	case p.ForUpdate == 0 && p.Unchecked, m.Check == CheckNothing && !p.Retry:
		return p.checkExistence(k, m, newest, found)
	case m.Check == CheckNothing:
		since, reason = p.ForUpdate, NotLocked
	case p.ForUpdate != 0:
		reason = LazyCheck
	}
	conflict := newerCommit(front, newest, since)
	switch {
	case m.Check == CheckLock && (conflict != nil || bytes.Equal(k.User, p.Primary)):
		// The loss of a lock does no harm if nobody has used the key. But a client that has removed
		// the primary lock may take the transaction for rolled back, and end its prewritten keys.
		return &LockRejected{Start: p.Start, Why: Lost}
	case conflict == nil:
		return p.checkExistence(k, m, newest, found)
	}
	conflict.Start, conflict.Key, conflict.Primary, conflict.Reason = p.Start, k.User, p.Primary, reason
	return conflict
}

// newerCommit returns the times of a commit after since, or nil if the key has none. A transaction
// that has only locked the key counts too. newest is zero if the key has no version.
func newerCommit(front mvcc.Front, newest mvcc.Version, since uint64) *WriteConflict {
	switch {
	case newest.Commit > since && newest.Commit > front.Locked:
		return &WriteConflict{ConflictStart: newest.Start, ConflictCommit: newest.Commit}
	case front.Locked > since:
		return &WriteConflict{ConflictStart: front.Locked, ConflictCommit: front.Locked}
	}
	return nil
}

// checkExistence compares what a mutation expects with the newest version.
func (p *Prewrite) checkExistence(k Key, m *Mutation, newest mvcc.Version, found bool) error {
	exists := found && newest.Kind == mvcc.Put
	switch {
	case exists && m.Op.NeedsAbsence():
		return &AlreadyExists{Key: k.User}
	case p.Assert && (m.Assertion == Exists && !exists || m.Assertion == NotExists && exists):
		return &AssertionFailed{Start: p.Start, ExistingStart: newest.Start, ExistingCommit: newest.Commit, Key: k.User, Assertion: m.Assertion}
	}
	return nil
}
