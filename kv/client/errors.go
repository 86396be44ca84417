package client

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/request"
)

// ErrClosed is returned by operations on a closed client. The request had no effect.
var ErrClosed = errcode.New(errcode.Canceled, "client: closed")

// ErrConflict means that a transaction could not commit because another one wrote one of
// its keys or held a pessimistic lock on it, rolled it back after its locks had expired, or kept
// pushing its commit timestamp. The transaction had no effect.
// [Client.Update] retries after a conflict, and returns [*Unavailable] with this
// cause only when its budget is spent.
var ErrConflict = errcode.New(errcode.WriteConflict, "write conflict")

// ErrChanged means that the condition of [TxnKeys.PutIf] or [TxnKeys.DeleteIf] does not hold. The
// write had no effect.
var ErrChanged = errcode.New(errcode.FailedPrecondition, "the key has changed since it was read")

// ErrDeadlock matches a [*Deadlock].
var ErrDeadlock = errcode.New(errcode.Deadlock, "deadlock")

// ErrLockWait matches the error of a pessimistic transaction that has not got a lock within
// TxOptions.LockWait. [Client.UpdateWith] does not retry after it.
var ErrLockWait = errcode.New(errcode.LockWaitTimeout, "the wait for a lock has timed out")

// Deadlock means that pessimistic transactions waited for each other, and that this one was rolled
// back so that the others can continue. It had no effect. Its text has no key.
type Deadlock struct {
	Chain []LockWait // the cycle, with this transaction's wait last
}

func (e *Deadlock) Error() string {
	waits := make([]string, len(e.Chain))
	for i, w := range e.Chain {
		waits[i] = fmt.Sprintf("transaction %d waits for %d", w.Waiter, w.Holder)
	}
	return strings.TrimSuffix("deadlock: "+strings.Join(waits, ", "), ": ")
}

// Code returns "deadlock".
func (e *Deadlock) Code() string { return errcode.Deadlock }

// Is reports whether target is [ErrDeadlock].
func (e *Deadlock) Is(target error) bool { return target == ErrDeadlock }

// ErrTooOld matches the [*Refused] of a read or commit whose transaction started before the GC
// safe point, before its keys were recovered from a lost majority, or before the cluster was promoted.
// The stores may lack the versions that it needs. A new transaction can succeed.
var ErrTooOld = errcode.New(errcode.TooOld, "the transaction "+request.TooOldText)

// ErrNotServing matches the error of a request to a standby or a demoted cluster, and to a site that
// the client of a pair has left. The request had no effect, so it may be sent to the other site.
var ErrNotServing = errcode.New(errcode.NotServing, "the site does not serve")

// These match the [*Refused] of a request that the cluster's keyspaces and rights do not allow.
var (
	ErrPermissionDenied = errcode.New(errcode.PermissionDenied, string(keyspace.Denied))
	ErrKeyspaceNotFound = errcode.New(errcode.FailedPrecondition, string(keyspace.NotFound))
	ErrKeyspaceDisabled = errcode.New(errcode.FailedPrecondition, string(keyspace.NotEnabled))
	ErrKeyspaceFull     = errcode.New(errcode.FailedPrecondition, string(keyspace.OverQuota))
	ErrWrongKeyspace    = errcode.New(errcode.FailedPrecondition, string(keyspace.WrongKeyspace))
)

var catalogErrors = map[keyspace.Reason]error{
	keyspace.Denied: ErrPermissionDenied, keyspace.NotFound: ErrKeyspaceNotFound, keyspace.NotEnabled: ErrKeyspaceDisabled,
	keyspace.OverQuota: ErrKeyspaceFull, keyspace.WrongKeyspace: ErrWrongKeyspace,
}

// OutcomeUnknown means that a write was sent but its result is unknown. The write may have
// taken effect, may do so later, or may never. For a transaction, [Client.Settle] finds out.
type OutcomeUnknown struct {
	Op    string
	Cause error
}

func (e *OutcomeUnknown) Error() string {
	return fmt.Sprintf("%s: outcome unknown: %v", e.Op, e.Cause)
}

// Code returns "outcome_unknown".
func (e *OutcomeUnknown) Code() string { return errcode.OutcomeUnknown }

func (e *OutcomeUnknown) Unwrap() error { return e.Cause }

// Unavailable means that the request was not served within Options.Budget. It had no effect.
type Unavailable struct {
	Op    string
	Took  time.Duration
	Cause error // why the last attempt failed
}

func (e *Unavailable) Error() string {
	return fmt.Sprintf("%s: not served within %v: %v", e.Op, e.Took.Round(time.Millisecond), e.Cause)
}

// Code returns "unavailable".
func (e *Unavailable) Code() string { return errcode.Unavailable }

func (e *Unavailable) Unwrap() error { return e.Cause }

// Canceled means that the context ended before the request was served. It had no effect.
type Canceled struct {
	Op    string
	Cause error // the context's error
	Last  error // why the last attempt failed; nil if none failed
}

func (e *Canceled) Error() string {
	if e.Last != nil {
		return fmt.Sprintf("%s: %v; last error: %v", e.Op, e.Cause, e.Last)
	}
	return fmt.Sprintf("%s: %v", e.Op, e.Cause)
}

// Code returns "timeout" if the context's deadline has passed, and "canceled" otherwise.
func (e *Canceled) Code() string { return errcode.FromContext(e.Cause) }

func (e *Canceled) Unwrap() error { return e.Cause }

// Refused means that a store, the scheduler or the client itself rejected the request.
// Retrying does not help.
type Refused struct {
	Op     string
	Reason string

	sent keyspace.Cause // zero unless the store has sent a cause beside the text
}

// cause prefers what the store has sent to the text.
func (e *Refused) cause() keyspace.Cause { return cmp.Or(e.sent, keyspace.CauseOf(e.Reason)) }

func (e *Refused) Error() string {
	// A cluster that does not serve begins its refusal with words about a keyspace. They are only for
	// the clients of TiKV and of 0.6.0.
	if r := keyspace.ParseRefusal(e.Reason); r != nil && e.cause() == keyspace.CauseNotServing {
		return e.Op + ": refused: " + r.Detail
	}
	return e.Op + ": refused: " + e.Reason
}

// Code returns "wrong_data_kind", "too_old", "permission_denied", "not_serving", "failed_precondition"
// or "rejected".
func (e *Refused) Code() string {
	switch e.cause() {
	case keyspace.CauseTransactionalCluster, keyspace.CauseTransactionalKeyspace:
		return errcode.WrongDataKind
	case keyspace.CauseNotServing:
		return errcode.NotServing
	}

	if r := keyspace.ParseRefusal(e.Reason); r != nil {
		return r.Code()
	}
	return errcode.FromStoreText(e.Reason)
}

// Is reports whether target is the reason, such as [ErrTooOld] or [ErrPermissionDenied].
func (e *Refused) Is(target error) bool {
	if target == ErrNotServing {
		return e.cause() == keyspace.CauseNotServing
	}
	if r := keyspace.ParseRefusal(e.Reason); r != nil {
		return target == catalogErrors[r.Reason]
	}
	return target == ErrTooOld && e.Code() == errcode.TooOld
}

// notAdmitted reports whether a store has refused a request for its age, keyspace or caller.
func notAdmitted(err error) bool {
	r, ok := errors.AsType[*Refused](err)
	return errors.Is(err, ErrTooOld) || ok && keyspace.ParseRefusal(r.Reason) != nil
}

// IsOutcomeUnknown reports whether err is or wraps an [*OutcomeUnknown].
func IsOutcomeUnknown(err error) bool {
	var unknown *OutcomeUnknown
	return errors.As(err, &unknown)
}
