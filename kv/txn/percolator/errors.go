package percolator

import (
	"fmt"

	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
)

// The errors here are about keys and transactions. Clients act on each of them, so every
// one has its own form on the wire. Keys stay out of the texts.

// Locked means that another transaction holds a lock on the key.
type Locked struct {
	Key  []byte // user key
	Lock mvcc.Lock
}

func (e *Locked) Error() string { return fmt.Sprintf("key is locked by transaction %d", e.Lock.Start) }

// WriteConflict means that another transaction has written the key since the transaction
// began, or the transaction was rolled back here.
type WriteConflict struct {
	Start          uint64
	ConflictStart  uint64
	ConflictCommit uint64
	Key, Primary   []byte
	RolledBack     bool // it is the transaction's own rollback
	Reason         Reason
}

// Reason says which check has found a WriteConflict. The numbers are not those of the protocol.
type Reason uint8

const (
	Optimistic       Reason = iota // the prewrite of an optimistic transaction
	PessimisticRetry               // a pessimistic lock, which may be asked for again at a later time
	LazyCheck                      // the prewrite of a key with CheckConflict
	NotLocked                      // the repeated prewrite of a key with CheckNothing
	NewerThanRead                  // a read that wants nothing but the newest versions
)

func (e *WriteConflict) Error() string {
	return fmt.Sprintf("write conflict: transaction %d meets %d, committed at %d", e.Start, e.ConflictStart, e.ConflictCommit)
}

// AlreadyExists means that an insert finds a value.
type AlreadyExists struct{ Key []byte }

func (e *AlreadyExists) Error() string { return "key exists already" }

// AssertionFailed means that the client's assertion about the key's existence is false.
type AssertionFailed struct {
	Start, ExistingStart, ExistingCommit uint64
	Key                                  []byte
	Assertion                            Assertion
}

func (e *AssertionFailed) Error() string {
	return fmt.Sprintf("transaction %d: assertion about a key does not hold", e.Start)
}

// LockNotFound means that a commit finds neither the lock nor a commit of the transaction.
type LockNotFound struct {
	Start, Commit uint64
	Key           []byte
	RolledBack    bool // the transaction was rolled back here
}

func (e *LockNotFound) Error() string {
	return fmt.Sprintf("TxnLockNotFound: transaction %d has no lock to commit at %d", e.Start, e.Commit)
}

// LockRejected means that a pessimistic transaction cannot go on with a key.
type LockRejected struct {
	Start uint64
	Why   Rejection
}

// Rejection is the cause of a LockRejected. Its text begins with TiKV's name for the error.
type Rejection string

const (
	RolledBack    Rejection = phrase.LockRolledBack + ": it was rolled back"
	Prewritten    Rejection = "LockTypeNotMatch: it has prewritten the key already"
	NotOptimistic Rejection = "LockTypeNotMatch: it holds a pessimistic lock, but its prewrite has no for_update_ts"
	Lost          Rejection = phrase.LockNotFound + ": its lock has expired, or was removed"
	Replaced      Rejection = phrase.LockNotFound + ": its lock has another for_update_ts than expected"
)

func (e *LockRejected) Error() string { return fmt.Sprintf("transaction %d: %s", e.Start, e.Why) }

// NotFound means that the transaction was not found at its primary key.
type NotFound struct {
	Start   uint64
	Primary []byte
}

func (e *NotFound) Error() string { return fmt.Sprintf("transaction %d is not found", e.Start) }

// CommitExpired means that readers were promised that the commit time would be larger.
type CommitExpired struct {
	Start, Commit, MinCommit uint64
	Key                      []byte
}

func (e *CommitExpired) Error() string {
	return fmt.Sprintf("transaction %d: commit time %d is below %d", e.Start, e.Commit, e.MinCommit)
}

// PrimaryMismatch means that the lock asked about is not the primary one of its transaction.
type PrimaryMismatch struct {
	Key  []byte
	Lock mvcc.Lock
}

func (e *PrimaryMismatch) Error() string {
	return fmt.Sprintf("the lock of transaction %d here is not its primary one", e.Lock.Start)
}

// Committed means that a transaction that is to be rolled back is committed.
type Committed struct{ Start, Commit uint64 }

func (e *Committed) Error() string {
	return fmt.Sprintf("transaction %d is already committed at %d", e.Start, e.Commit)
}

// TooOld means that garbage collection may have deleted what a request needs.
type TooOld = request.TooOld

// KeyErrors lists the errors of a prewrite's keys. The prewrite has written nothing.
type KeyErrors []error

func (e KeyErrors) Error() string {
	if len(e) == 1 {
		return e[0].Error()
	}
	return fmt.Sprintf("%d keys cannot be written: %v", len(e), e[0])
}
