package server

import (
	"context"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/phrase"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/id"
	"github.com/flotillakv/flotilla/scheduler/internal/member"
	"github.com/flotillakv/flotilla/scheduler/operator"
	"github.com/flotillakv/flotilla/scheduler/placement"
	"github.com/flotillakv/flotilla/scheduler/storage"
	"github.com/flotillakv/flotilla/scheduler/tso"
)

// The errors of a call as a whole. Clients match these texts.
var (
	errNotStarted = status.Error(codes.Unavailable, phrase.NotStarted)
	errNotLeader  = status.Error(codes.Unavailable, phrase.NotLeader)
	errNoLeader   = status.Error(codes.Unavailable, phrase.NoLeader)
	errNoStore    = status.Error(codes.Unavailable, "no timestamps after a recovery before the first store has registered")
	errNoHeader   = status.Error(codes.InvalidArgument, "request header is missing")

	errTooManyForwarded = status.Error(codes.Unavailable, "not leader, and too many calls are being forwarded")
)

func errNoSuchMember(addr string) error {
	return status.Errorf(codes.Unavailable, "not leader: cannot forward to %.100q, which is no member", addr)
}

// NotMember means that a scheduler cannot be a member of its cluster: it was removed, it has lost
// its data, or the cluster refuses it.
type NotMember struct{ Why string }

func (e *NotMember) Error() string { return e.Why }

// Code returns "not_a_member".
func (e *NotMember) Code() string { return errcode.NotAMember }

// exported returns an error of the etcd member with the type that callers of this package know.
func exported(err error) error {
	var excluded *member.Excluded
	if errors.As(err, &excluded) {
		return &NotMember{Why: excluded.Why}
	}
	return err
}

func errClusterMismatch(need, got uint64) error {
	return status.Errorf(codes.FailedPrecondition, "mismatch cluster id, need %d but got %d", need, got)
}

// headerError returns err as PD puts it into a response header, or nil if err fails the whole call.
func headerError(err error) *pdpb.Error {
	var (
		removed   *cluster.StoreRemoved
		notFound  *cluster.StoreNotFound
		silent    *cluster.NotRegistered
		badStore  *cluster.BadStore
		badRegion *cluster.BadRegion
		stale     *cluster.StaleRegion

		noRegion   *coordinator.RegionNotFound
		noOperator *operator.NotFound
		impossible *operator.Impossible
		busy       *operator.Busy
		notFit     *placement.NotFit
		refused    *safepoint.Refused
	)
	kind := pdpb.ErrorType_UNKNOWN
	switch {
	case errors.Is(err, cluster.ErrNotBootstrapped), errors.As(err, &silent): // clients try these again
		kind = pdpb.ErrorType_NOT_BOOTSTRAPPED
	case errors.Is(err, cluster.ErrAlreadyBootstrapped):
		kind = pdpb.ErrorType_ALREADY_BOOTSTRAPPED
	case errors.As(err, &removed):
		kind = pdpb.ErrorType_STORE_TOMBSTONE
	case errors.As(err, &noRegion), errors.As(err, &noOperator):
		kind = pdpb.ErrorType_REGION_NOT_FOUND
	case errors.As(err, &notFound), errors.As(err, &badStore), errors.As(err, &badRegion), errors.As(err, &stale),
		errors.As(err, &impossible), errors.As(err, &busy), errors.As(err, &notFit), errors.As(err, &refused):
	default:
		return nil
	}
	return &pdpb.Error{Type: kind, Message: err.Error()}
}

// callError returns a failure as a gRPC status.
func callError(err error) error {
	var (
		count   *tso.BadCount
		kind    *cluster.BadKind
		refused *safepoint.Refused
	)
	switch {
	case err == nil:
		return nil
	case errors.Is(err, storage.ErrGuardLost), errors.Is(err, tso.ErrNotLeader):
		return errNotLeader
	case errors.As(err, &count), errors.Is(err, id.ErrNoCount), errors.As(err, &kind), errors.As(err, &refused):
		return status.Error(codes.InvalidArgument, err.Error())
	case errors.Is(err, id.ErrExhausted), errors.Is(err, tso.ErrClockTooFar):
		return status.Error(codes.ResourceExhausted, err.Error())
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return status.FromContextError(err).Err()
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Error(codes.Unavailable, err.Error())
}
