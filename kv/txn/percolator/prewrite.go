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

// fresh is a key that the transaction has not reached before.
type fresh struct {
	key      Key
	mutation *Mutation
	front    mvcc.Front
}

// Done reports whether nothing is left to write.
func (l *Plan) Done() bool { return len(l.fresh) == 0 }

// Plan checks all keys, so that the client learns of all locks at once. Requests may be
// duplicated and delayed, so the transaction's own records count before any conflict, and
// a repeated request gets the answer of the first.
// REQUIRES: keys[i] is the key of p.Mutations[i].
func (p *Prewrite) Plan(r *mvcc.Reader, keys []Key) (Plan, error) {
	plan := Plan{Protocol: p.Protocol, Least: max(p.Start+1, p.MinCommit), prewrite: p, fresh: make([]fresh, 0, len(keys))}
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
			plan.fresh = append(plan.fresh, fresh{k, m, s.front})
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
	held, async bool   // the transaction's own lock is there
	committed   uint64 // the transaction's own commit is there
	obstacle    error
	least       uint64 // commit time
	front       mvcc.Front
}

func (p *Prewrite) look(r *mvcc.Reader, k Key, m *Mutation) (s state, err error) {
	lock, locked, err := r.Lock(k.Stored)
	if err != nil || locked && lock.Start == p.Start {
		return state{held: true, async: lock.Async, least: lock.MinCommit}, err
	}
	if !locked && p.Start > r.Floor && p.blind(m) && r.Quiet != nil && r.Quiet(k.Stored, p.Start) {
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
		s.obstacle = &Locked{Key: k.User, Lock: lock}
	default:
		s.obstacle = p.check(k, m, front, newest, found)
	}
	if s.front = front; m.Op != CheckNotExists {
		s.least = max(newest.Commit, front.Locked) + 1
	}
	return s, nil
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
			Kind: f.mutation.Op.kind(), Start: p.Start, Primary: p.Primary, TTL: max(p.TTL, 1), TxnSize: p.TxnSize,
			MinCommit: max(p.MinCommit, commit), Value: f.mutation.Value, Async: commit != 0,
		}
		if commit != 0 && l.Protocol == OnePhase {
			w.CommitUnlocked(f.key.Stored, lock, f.front, commit)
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
	conflict := &WriteConflict{Start: p.Start, Key: k.User, Primary: p.Primary}
	switch {
	case p.Unchecked:
	case found && newest.Commit > p.Start:
		conflict.ConflictStart, conflict.ConflictCommit = newest.Start, newest.Commit
		return conflict
	case front.Locked > p.Start:
		conflict.ConflictStart, conflict.ConflictCommit = front.Locked, front.Locked
		return conflict
	}
	exists := found && newest.Kind == mvcc.Put
	switch {
	case exists && (m.Op == Insert || m.Op == CheckNotExists):
		return &AlreadyExists{Key: k.User}
	case p.Assert && (m.Assertion == Exists && !exists || m.Assertion == NotExists && exists):
		return &AssertionFailed{Start: p.Start, ExistingStart: newest.Start, ExistingCommit: newest.Commit, Key: k.User, Assertion: m.Assertion}
	}
	return nil
}
