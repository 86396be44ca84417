// Package txnend has the results of the calls by which the scheduler and the commands end the
// transactions of other clients. Client.Internal of package kv/client has those calls.
package txnend

import "fmt"

// Finding is the state in which PlanEnd has found a transaction.
type Finding string

// The findings, and what ForceEnd does with the locks. It always releases pessimistic locks,
// which hold no writes.
const (
	// FoundCommitted means that the transaction has committed. Its locks are committed.
	FoundCommitted Finding = "committed"
	// FoundPrewritten means that an async commit has locked all keys. Its locks are committed.
	FoundPrewritten Finding = "prewritten"
	// FoundRolledBack means that the transaction cannot commit any more. Its locks are rolled back.
	FoundRolledBack Finding = "rolled back"
	// FoundUndecided means that its client may still commit. Unless it does, the locks are rolled back.
	FoundUndecided Finding = "undecided"
	// FoundCycle means that locks name each other as the primary key. They are rolled back.
	FoundCycle Finding = "cycle"
	// FoundBroken means that an async commit is committed on one key and not written on another.
	// Readers may have seen the commit, so the locks are committed, and the result is not atomic.
	FoundBroken Finding = "broken"
)

// Ending describes the forced end of a transaction.
type Ending struct {
	Start uint64

	// Parts has one element for each primary key that the locks name: none if there are no locks,
	// and several only if a client has broken the protocol.
	Parts []Part

	// Omitted counts the locks of further primary keys. They remain for another call.
	Omitted int

	// Consent identifies what a broken transaction loses. It is empty if no part is broken.
	Consent string
}

// Part describes the end of the locks that name one primary key.
type Part struct {
	Primary []byte
	Found   Finding
	Commit  uint64 // the locks are committed at this time; 0 means that they are rolled back
	Locks   int
	Keys    [][]byte // of the first locks; of all locks of a broken async commit

	// Committed and Lost are the other keys of a broken async commit: those that have their new
	// values already, and those that will not get them.
	Committed, Lost [][]byte

	// WholeKeys reports that all keys of the part are whole, because one is outside the client's prefix keyspace.
	WholeKeys bool

	Decider    []byte // the last key of the chain
	Prewritten bool   // not all of its locks are pessimistic
}

// LocksLeft describes the transactions whose locks remain after SweepLocks.
type LocksLeft struct {
	Spared Lock    // a lock of the oldest live transaction; zero if none was spared
	Stuck  []Stuck // the oldest first, and at most ten
}

// Lock identifies a lock that remains.
type Lock struct {
	Key   []byte
	Start uint64
}

// Stuck means that the stores refuse to end the locks of a transaction. Its text has no key.
type Stuck struct {
	Lock  Lock // one of the locks
	Cause error
}

func (e *Stuck) Error() string {
	return fmt.Sprintf("the stores refuse to end the locks of transaction %d: %v", e.Lock.Start, e.Cause)
}

func (e *Stuck) Unwrap() error { return e.Cause }
