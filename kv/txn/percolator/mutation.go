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
