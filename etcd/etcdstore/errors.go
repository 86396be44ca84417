package etcdstore

import (
	"errors"
	"fmt"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	etcderrors "go.etcd.io/etcd/server/v3/etcdserver/errors"
	etcdlease "go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/errcode"
)

// failure is an error that etcd does not have. It has a status for etcd's clients, and a code for
// our commands.
type failure struct {
	status codes.Code
	text   string
}

func (f *failure) Error() string              { return f.text }
func (f *failure) GRPCStatus() *status.Status { return status.New(f.status, f.text) }
func (f *failure) Code() string               { return errcode.FailedPrecondition }

// isUnservable reports whether an error describes the keyspace's rows, and not a failed request.
func isUnservable(err error) bool {
	_, is := errors.AsType[*failure](err)
	return is
}

var (
	errNoHistory error = &failure{codes.Unavailable,
		"the keyspace is not set up for etcd's API: wait for its restore, or run flotilla keyspace create --etcd"}
	errImporting error = &failure{codes.Unavailable,
		"an import into the keyspace has not finished: wait for it, or run it again"}
	errUndoing error = &failure{codes.Unavailable,
		"flotilla undo has not finished in the keyspace: wait for it, run it again, or run it with --abandon; " +
			"if that fails too, run flotilla keyspace restart-history --force"}
	errCopied error = &failure{codes.Unavailable, "the keyspace was restored or copied, or has lost writes, " +
		"so its revisions could repeat: unless a restore is in progress, run flotilla keyspace restart-history"}
	errWentBack error = &failure{codes.Unavailable, "the keyspace may have lost writes, so its revisions could repeat: " +
		"restore it from a backup, or run flotilla keyspace restart-history"}
	errStalled error = &failure{codes.Unavailable, "the keyspace's journal does not respond: see flotilla status"}

	errNoSequencer error = &failure{codes.Unavailable,
		"the store that leads the keyspace's journal does not take writes: see flotilla status, and the gateway's log"}
	errUnknownCall error = &failure{codes.Unimplemented, "the store does not understand the gateway's call: upgrade the store"}

	errForeignKeys error = &failure{codes.FailedPrecondition,
		"the keyspace has keys that were not written through etcd's API: finish its restore, or use a new keyspace"}
	errRestoring error = &failure{codes.FailedPrecondition,
		"a restore into the keyspace has not finished: wait for it, run it again, or drop the keyspace"}
	errInUse error = &failure{codes.FailedPrecondition, "the keyspace has revisions or leases of its own: " +
		"import into a new keyspace, or first delete this one and its keys with flotilla keyspace drop NAME --now"}
	errOtherHistory error = &failure{codes.FailedPrecondition,
		"another import, restore or undo has replaced the history of the keyspace: run one at a time"}
	errPreviewCompacted error = &failure{codes.FailedPrecondition,
		"the revisions since the preview are compacted, so it is unknown which keys clients have written"}
	errTooManyWrites error = &failure{codes.FailedPrecondition, "clients have written too many keys since the preview"}
	errClocksDiffer  error = &failure{codes.FailedPrecondition, "this machine's clock and the scheduler's timestamps " +
		"differ by over a minute, so revisions could repeat: correct the clock, or restore into another cluster"}
	errClockBehind error = &failure{codes.FailedPrecondition,
		"the clocks are behind the keyspace's last write, so revisions could repeat: correct the clocks"}

	errDamaged error = &failure{codes.DataLoss, "a row of the keyspace is missing or was not written through etcd's API: " +
		"restore the keyspace from a backup, or rebuild it with flotilla keyspace restart-history"}
	errUnknownFormat error = &failure{codes.FailedPrecondition, "a row of the keyspace has an unknown format: " +
		"upgrade Flotilla, or drop the row with flotilla keyspace restart-history"}
	errHistoryUnreadable error = &failure{codes.FailedPrecondition, "the history of the keyspace has an unknown format: " +
		"upgrade Flotilla; if a direct write has damaged it, run flotilla keyspace restart-history --force"}
	errHistoryMissing = fmt.Errorf("%w; if it has lost rows, run flotilla keyspace restart-history --force", errNoHistory)

	errPanicked error = &failure{codes.Internal, "the request failed with an internal error: " +
		"unless it is a transaction that changes a key twice, report this as a bug with the gateway's log and the store's"}

	errLongKey    error = &failure{codes.InvalidArgument, fmt.Sprintf("a key can be up to %d bytes", MaxKey)}
	errLargeValue error = &failure{codes.InvalidArgument,
		fmt.Sprintf("a value can be up to %d bytes: divide it among several keys", MaxValue)}

	errWriteTooLarge  error = &failure{codes.InvalidArgument, tooLargeText}
	errTooManyChanges error = &failure{codes.InvalidArgument, tooLargeText + "; or, for a deletion without prev_kv " +
		"and outside a transaction, allow several revisions with flotilla keyspace deletions NAME --divide"}
)

var tooLargeText = fmt.Sprintf("a write can read or change up to %d MiB: divide its range", maxWriteBytes>>20)

// IsTooLarge reports whether a write has failed without effect because it reads or changes too much.
// It compares the text, which is all that remains of an error of the sequencer.
func IsTooLarge(err error) bool {
	own, is := err.(interface{ GRPCStatus() *status.Status })
	return is && strings.HasPrefix(own.GRPCStatus().Message(), tooLargeText)
}

// asStatus replaces the errors of etcd's evaluator by those that its clients know.
func asStatus(err error) error {
	switch {
	case errors.Is(err, mvcc.ErrCompacted):
		return rpctypes.ErrGRPCCompacted
	case errors.Is(err, mvcc.ErrFutureRev):
		return rpctypes.ErrGRPCFutureRev
	case errors.Is(err, etcdlease.ErrLeaseNotFound):
		return rpctypes.ErrGRPCLeaseNotFound
	case errors.Is(err, etcderrors.ErrKeyNotFound):
		return rpctypes.ErrGRPCKeyNotFound
	}
	return err
}
