package percolator

import "github.com/flotillakv/flotilla/kv/mvcc"

// Key is a request's key in its user form and its encoded form.
type Key struct{ User, Stored []byte }

// KeyOf encodes a user key.
func KeyOf(user []byte) Key { return Key{user, mvcc.EncodeKey(user)} }

// Op is the operation of a mutation.
type Op uint8

const (
	Put Op = iota
	Delete
	LockOnly
	Insert         // a Put of a key that must not exist
	CheckNotExists // writes nothing
)

// Assertion is the client's claim about a key's existence.
type Assertion uint8

const (
	NoAssertion Assertion = iota
	Exists
	NotExists
)

// Mutation is one key of a prewrite.
type Mutation struct {
	Op         Op
	Key, Value []byte
	Assertion  Assertion
}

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
}

// Key locks the key of one mutation, or returns the reason that it cannot. Requests may be
// duplicated and delayed, so it checks the transaction's own outcome before any conflict.
func (p *Prewrite) Key(r *mvcc.Reader, w *mvcc.Writes, k Key, m *Mutation) error {
	lock, locked, err := r.Lock(k.Stored)
	if err != nil || locked && lock.Start == p.Start {
		return err // nil: the lock is there already
	}
	front, newest, found, err := r.Latest(k.Stored)
	if err != nil {
		return err
	}
	end, err := r.EndBelow(k.Stored, p.Start, front, newest, found)
	switch {
	case err != nil:
		return err
	case end.RolledBack:
		return &WriteConflict{Start: p.Start, ConflictStart: p.Start, ConflictCommit: p.Start, Key: k.User, Primary: p.Primary, RolledBack: true}
	case end.Commit != 0:
		return nil
	case locked:
		return &Locked{Key: k.User, Lock: lock}
	}
	if err := p.check(k, m, front, newest, found); err != nil || m.Op == CheckNotExists {
		return err
	}
	w.Lock(k.Stored, mvcc.Lock{
		Kind: m.Op.kind(), Start: p.Start, Primary: p.Primary, TTL: max(p.TTL, 1), TxnSize: p.TxnSize, MinCommit: p.MinCommit, Value: m.Value,
	})
	return nil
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

func (o Op) kind() mvcc.Kind {
	switch o {
	case Delete:
		return mvcc.Delete
	case LockOnly:
		return mvcc.LockOnly
	case Put, Insert, CheckNotExists:
	}
	return mvcc.Put
}
