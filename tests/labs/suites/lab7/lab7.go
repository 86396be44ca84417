package lab7

import (
	"errors"

	"github.com/flotillakv/flotilla/tests/labs/judge"
	"github.com/flotillakv/flotilla/tests/labs/suites/twophase"
)

// The rows of a key. Package twophase documents them in key.go.
type (
	Key     = twophase.Key
	Lock    = twophase.Lock
	Version = twophase.Version
)

// LogicalBits is the width of the counter in a timestamp: at>>LogicalBits is its millisecond.
//
// A lock has expired at the time now if the millisecond of now is more than lock.TTL after the
// millisecond of lock.Start. The counters do not matter. now may be before lock.Start, and may be
// math.MaxUint64.
const LogicalBits = twophase.LogicalBits

// ErrCommitted rejects a rollback.
var ErrCommitted = errors.New("the transaction has committed the key")

// State is what a primary key knows of its transaction.
type State string

// The states. Committed and RolledBack are final.
const (
	Alive      State = "alive"       // it holds the lock, which has not expired
	Committed  State = "committed"   // it has a version
	RolledBack State = "rolled back" // it has a rollback mark
	Missing    State = "missing"     // it has none of these; its prewrite may be on the way
)

// Status is the state of a transaction.
type Status struct {
	State  State
	Commit uint64 // the commit time if it is Committed, else 0
}

// Steps end the transactions of other clients. The first three run in a store, and Meet runs in a
// client. The network may lose, delay and repeat every request. One Steps serves all keys and
// clients, and no step touches the lock of another transaction than the one that it is asked about.
type Steps interface {
	// Rollback ends a transaction on a key permanently: it removes the transaction's lock, if it is
	// there, and leaves a rollback mark in any case. It may be repeated. If the transaction has
	// committed the key, Rollback returns ErrCommitted.
	Rollback(k *Key, start uint64) error

	// Status returns the status of a transaction from its primary key. It rolls the transaction back
	// on that key, and returns RolledBack, in two cases: its lock has expired at now, or it would be
	// Missing and rollBackIfMissing is set. Otherwise it changes nothing.
	Status(primary *Key, start, now uint64, rollBackIfMissing bool) Status

	// Resolve applies the outcome of a transaction to a key that it has locked: it commits the key
	// at the time commit, or rolls it back if commit is 0. The lock may be gone by now; then another
	// client has applied the same outcome, and nothing changes.
	Resolve(k *Key, start, commit uint64)

	// Meet deals with a lock that has blocked a read of key, and reports whether it is gone. It asks
	// for the status at the lock's primary key, with rollBackIfMissing if and only if this lock has
	// expired at now. If the status is final, it resolves key. If not, it returns false at once, and
	// the reader comes back later. It returns the error of a request that fails.
	//
	// The lock shows only Start, Primary and TTL.
	Meet(stores Stores, key string, lock Lock, now uint64) (gone bool, err error)
}

// Stores sends requests to the stores, which run the steps of the same names. After an error, a
// request may have taken effect or not.
type Stores interface {
	Status(primary string, start, now uint64, rollBackIfMissing bool) (Status, error)
	Resolve(key string, start, commit uint64) error
}

// Suite grades lab 7.
var Suite = judge.Suite[func() Steps]{
	Name:    "lab7",
	Product: []string{"kv/txn", "kv/txn/percolator", "kv/client"},
	Steps: []judge.Step[func() Steps]{
		{ID: "7.1", Title: "a rollback is permanent", Points: 2, Runs: 10, Check: rollbacks},
		{ID: "7.2", Title: "the primary key knows the status", Points: 2, Runs: 10, Check: statuses},
		{ID: "7.3", Title: "a lock follows its primary key", Points: 1, Runs: 10, Check: resolves},
		{ID: "7.4", Title: "a reader meets a lock", Points: 2, Runs: 10, Check: meetings},
		{ID: "7.5", Title: "clients die, and transactions stay atomic", Points: 2, Runs: 8, Check: simulate},
	},
}
