package etcdapi

import (
	"context"
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/quantity"
)

var (
	errStarting = status.Error(codes.Unavailable, "flotilla: the gateway has not reached a scheduler yet")

	// errNoCatalog is not etcd's "no leader", after which clientv3 ends its watches instead of resuming.
	errNoCatalog = status.Errorf(codes.Unavailable, "flotilla: %v", core.ErrPermissionsExpired)

	errReplaced = status.Error(codes.FailedPrecondition,
		"flotilla: the keyspace was dropped and created again: read its keys anew")
	errNoMemory = status.Error(codes.Unavailable,
		"flotilla: the gateway's memory for responses is in use: try again, with fewer large reads at a time")

	// errOutcomeUnknown has the text of etcd's error for this case, which clientv3 turns into
	// rpctypes.ErrTimeout. It does not have that error's code: many clients and proxies repeat a request
	// after Unavailable or the HTTP status 503, and the write could then happen twice.
	errOutcomeUnknown = status.Error(codes.Unknown, rpctypes.ErrorDesc(rpctypes.ErrGRPCTimeout))
)

func responseTooLarge(limit int) error {
	return status.Errorf(codes.ResourceExhausted, "flotilla: the request reads more than %v: "+
		"read the range in pages with a limit, in the order of its keys, or raise gateway.memory-limit",
		quantity.Size(limit))
}

// tooManyStreams is not Unavailable, because clientv3 would then retry silently and for ever.
func tooManyStreams(cause error) error {
	return status.Errorf(codes.ResourceExhausted, "flotilla: %v", cause)
}

// inDoubt marks the errors of a write that has stopped waiting for its commit.
func inDoubt(err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) ||
		errors.Is(err, rpctypes.ErrGRPCStopped) || errors.Is(err, rpctypes.ErrGRPCTimeout) {
		return &client.OutcomeUnknown{Op: "write", Cause: err}
	}
	return err
}

// translate returns the status that the client gets for an error, and nil for nil. ctx is the
// transport's. Clients compare the texts of etcd's errors, so their causes go to the log.
func (e *endpoint) translate(ctx context.Context, err error) error {
	// A wrapped status is that of a store or a scheduler, and says nothing about this call.
	_, isStatus := err.(interface{ GRPCStatus() *status.Status })
	refusal, _ := err.(*keyspace.Refusal)

	switch {
	case err == nil || isStatus:
		return err
	case ctx.Err() != nil:
		return status.FromContextError(ctx.Err()).Err()
	case errors.Is(err, core.ErrNoCredential):
		return rpctypes.ErrGRPCUserEmpty // clients log in after these two errors
	case errors.Is(err, core.ErrBadToken):
		return rpctypes.ErrGRPCInvalidAuthToken
	case client.IsOutcomeUnknown(err):
		e.unknowns.Do(func() { e.log.Warn("an etcd write has an unknown outcome", "err", err) })
		return errOutcomeUnknown
	case refusal != nil && refusal.Reason == keyspace.Denied:
		e.denials.Do(func() { e.log.Warn("an etcd request was denied", "why", refusal.Detail) })
		return rpctypes.ErrGRPCPermissionDenied
	case errors.Is(err, client.ErrPermissionDenied):
		return status.Errorf(codes.FailedPrecondition, "flotilla: the cluster rejects the gateway: %v", err)
	case errors.Is(err, client.ErrKeyspaceFull):
		return rpctypes.ErrGRPCNoSpace
	case errors.Is(err, client.ErrTooOld):
		return rpctypes.ErrGRPCCompacted
	case errors.Is(err, context.DeadlineExceeded):
		return rpctypes.ErrGRPCTimeout
	case errors.Is(err, context.Canceled), errors.Is(err, client.ErrClosed):
		return rpctypes.ErrGRPCStopped
	}

	failure := core.Describe(err)
	return status.Error(failure.GRPC, "flotilla: "+failure.Message)
}
