package lab6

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

// The errors that reject a step.
var (
	ErrLocked     = errors.New("another transaction has locked the key")
	ErrConflict   = errors.New("another transaction has committed the key since this one started")
	ErrRolledBack = errors.New("the transaction was rolled back on the key")
	ErrNoLock     = errors.New("the transaction has no lock, version or rollback mark on the key")
)

// Steps are a store's half of two-phase commit. The network may lose, delay and repeat every
// request. One Steps serves all keys, and a step knows only what its key holds.
type Steps interface {
	// Prewrite is the first phase: it puts the lock on the key. The transaction's own records count first:
	//
	//   - It holds the lock already, or has committed the key: nil, and nothing changes.
	//   - It was rolled back on the key: ErrRolledBack.
	//
	// Then those of other transactions:
	//
	//   - Another one holds the lock, however old or young: ErrLocked.
	//   - Another one has committed a put or a delete after lock.Start: ErrConflict.
	//
	// If both of these apply, either error is right. Rollback marks of others mean nothing.
	Prewrite(k *Key, lock Lock) error

	// Commit is the second phase: it replaces the transaction's lock by a version at the time
	// commit. It never touches the lock of another transaction. Without its own lock:
	//
	//   - The transaction has committed the key already: nil, and nothing changes.
	//   - It was rolled back on the key: ErrRolledBack.
	//   - Otherwise: ErrNoLock.
	Commit(k *Key, start, commit uint64) error
}

// Suite grades lab 6.
var Suite = judge.Suite[func() Steps]{
	Name:    "lab6",
	Product: []string{"kv/txn", "kv/txn/percolator", "kv/latch"},
	Steps: []judge.Step[func() Steps]{
		{ID: "6.1", Title: "a prewrite locks a key that is free", Points: 1, Runs: 10, Check: locks},
		{ID: "6.2", Title: "a prewrite finds a write conflict", Points: 2, Runs: 10, Check: conflicts},
		{ID: "6.3", Title: "a commit turns its lock into a version", Points: 2, Runs: 10, Check: commits},
		{ID: "6.4", Title: "late and repeated requests do no harm", Points: 2, Runs: 10, Check: repeats},
		{ID: "6.5", Title: "concurrent clients get snapshot isolation", Points: 2, Runs: 8, Check: simulate},
		{ID: "6b.1", Title: "a latch has one holder, and nobody waits forever", Points: 2, Runs: 10, Check: latchesAlone},
		{ID: "6b.2", Title: "a request changes all its keys or none", Points: 2, Runs: 5, Check: wholeRequests},
		{ID: "6b.3", Title: "a request holds its latches from read to write", Points: 1, Runs: 5, Check: latchedRequests},
		{ID: "6b.4", Title: "a commit runs beside a rollback", Points: 1, Runs: 10, Check: races},
	},
}
