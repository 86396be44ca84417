package feedrpc

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/feed"
	"github.com/flotillakv/flotilla/kv/request"
)

// statusError is an error with the code that the client gets. A plain status would not do: that of
// a failed call to the scheduler must not reach the client.
type statusError struct {
	code codes.Code
	text string
}

func statusErrorf(code codes.Code, format string, args ...any) error {
	return &statusError{code, fmt.Sprintf(format, args...)}
}

func (e *statusError) Error() string              { return e.text }
func (e *statusError) GRPCStatus() *status.Status { return status.New(e.code, e.text) }

var errStopping = statusErrorf(codes.Unavailable, "the store is stopping: continue on another replica")

// statusOf gives an error the code that feed.proto names. The rejections of the catalog and of the
// cluster's kind keep their text, by which clients recognize them.
func statusOf(err error) error {
	var refusal *keyspace.Refusal
	var old *request.TooOld
	switch {
	case errors.As(err, new(*statusError)):
		return err
	case errors.As(err, &refusal) && refusal.Reason == keyspace.Denied:
		return statusErrorf(codes.PermissionDenied, "%v", err)
	case refusal != nil, errors.As(err, new(*request.WrongKind)):
		return statusErrorf(codes.FailedPrecondition, "%v", err)
	case errors.Is(err, feed.ErrWrongKind):
		return statusOf(new(request.WrongKind))
	case errors.As(err, &old):
		return statusErrorf(codes.OutOfRange, "time %d %s %d: watch again from the present, with the contents", old.Asked, request.TooOldText, old.Floor)
	case errors.As(err, new(*request.Invalid)):
		return statusErrorf(codes.InvalidArgument, "%v", err)
	case errors.Is(err, feed.ErrFull):
		return statusErrorf(codes.ResourceExhausted, "%v", err)
	}
	return statusErrorf(codes.Unavailable, "the store cannot serve the watch now: %v; try again, or continue on another replica", err)
}

// endedByClient returns the error of a call that its client has ended.
func endedByClient(call context.Context) error {
	return statusErrorf(status.FromContextError(call.Err()).Code(), "%v", call.Err())
}
