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
	LockNotExists  // a LockOnly of a key that must not exist
)

// NeedsAbsence reports whether the operation fails on a key that has a value.
func (o Op) NeedsAbsence() bool { return o == Insert || o == CheckNotExists || o == LockNotExists }

// Check says how the prewrite of a pessimistic transaction finds conflicts on a key.
type Check uint8

const (
	CheckConflict Check = iota // as in an optimistic transaction
	CheckLock                  // the transaction has taken a pessimistic lock on the key
	CheckNothing               // the client knows that the lock of another key protects it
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
	Assertion  Assertion
	Check      Check // only in a pessimistic transaction
	Key, Value []byte
	LockedAt   uint64 // if not 0, a pessimistic lock on the key must have this ForUpdate

	// Deadline is when a put expires, in Unix milliseconds, or 0. If TTL is not 0, package txn first
	// raises the deadline to that many milliseconds after the store's clock.
	Deadline, TTL uint64
}

func (o Op) kind() mvcc.Kind {
	switch o {
	case Delete:
		return mvcc.Delete
	case LockOnly, LockNotExists:
		return mvcc.LockOnly
	case Put, Insert, CheckNotExists:
	}
	return mvcc.Put
}
