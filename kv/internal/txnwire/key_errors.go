package txnwire

import (
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/kv/internal/lockwait"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
)

// KeyErrors returns the form that an error has for transactional clients. known is false
// for errors that are not about keys and transactions: they have only a text.
func KeyErrors(err error) (all []*kvrpcpb.KeyError, known bool) {
	if several, ok := errors.Cause(err).(percolator.KeyErrors); ok {
		for _, e := range several {
			one, _ := KeyError(e)
			all = append(all, one)
		}
		return all, true
	}
	one, known := KeyError(err)
	return []*kvrpcpb.KeyError{one}, known
}

// reasonNotLocked is WriteConflict_NotLockedKeyConflict, which is newer than the generated code.
const reasonNotLocked = 6

var reasons = [...]kvrpcpb.WriteConflict_Reason{
	percolator.Optimistic:       kvrpcpb.WriteConflict_Optimistic,
	percolator.PessimisticRetry: kvrpcpb.WriteConflict_PessimisticRetry,
	percolator.LazyCheck:        kvrpcpb.WriteConflict_LazyUniquenessCheck,
	percolator.NotLocked:        reasonNotLocked,
	percolator.NewerThanRead:    kvrpcpb.WriteConflict_RcCheckTs,
}

// KeyError is KeyErrors for one error. Programs look for "write conflict" and
// "TxnLockNotFound" in the retryable texts.
func KeyError(err error) (_ *kvrpcpb.KeyError, known bool) {
	switch e := errors.Cause(err).(type) {
	case *percolator.Locked:
		return &kvrpcpb.KeyError{Locked: LockInfo(e)}, true
	case *lockwait.Timeout:
		return timeoutError(e), true
	case *lockwait.Deadlock:
		return deadlockError(e), true
	case *percolator.WriteConflict:
		reason := reasons[e.Reason]
		if e.RolledBack {
			reason = kvrpcpb.WriteConflict_SelfRolledBack
		}
		primary := e.Primary
		if len(primary) == 0 { // a read has none, but a V2 client fails on a key without its prefix
			primary = e.Key
		}
		return &kvrpcpb.KeyError{Retryable: e.Error(), Conflict: &kvrpcpb.WriteConflict{
			StartTs: e.Start, ConflictTs: e.ConflictStart, ConflictCommitTs: e.ConflictCommit, Key: e.Key, Primary: primary, Reason: reason,
		}}, true
	case *percolator.LockNotFound:
		return &kvrpcpb.KeyError{Retryable: e.Error()}, true
	case *percolator.AlreadyExists:
		return &kvrpcpb.KeyError{AlreadyExist: &kvrpcpb.AlreadyExist{Key: e.Key}}, true
	case *percolator.AssertionFailed:
		return &kvrpcpb.KeyError{AssertionFailed: &kvrpcpb.AssertionFailed{
			StartTs: e.Start, Key: e.Key, Assertion: kvrpcpb.Assertion(e.Assertion), ExistingStartTs: e.ExistingStart, ExistingCommitTs: e.ExistingCommit,
		}}, true
	case *percolator.NotFound:
		return &kvrpcpb.KeyError{TxnNotFound: &kvrpcpb.TxnNotFound{StartTs: e.Start, PrimaryKey: e.Primary}}, true
	case *percolator.CommitExpired:
		return &kvrpcpb.KeyError{CommitTsExpired: &kvrpcpb.CommitTsExpired{
			StartTs: e.Start, AttemptedCommitTs: e.Commit, Key: e.Key, MinCommitTs: e.MinCommit,
		}}, true
	case *percolator.PrimaryMismatch:
		return &kvrpcpb.KeyError{PrimaryMismatch: &kvrpcpb.PrimaryMismatch{LockInfo: LockInfo(&percolator.Locked{Key: e.Key, Lock: e.Lock})}}, true
	case *percolator.Committed, *txn.FutureTime, *percolator.TooOld, *percolator.LockRejected, *phrase.ErasedError:
		return &kvrpcpb.KeyError{Abort: err.Error()}, true
	}
	return &kvrpcpb.KeyError{Abort: err.Error()}, false
}
