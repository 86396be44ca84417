package feedrpc

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/kv/internal/feed"
	"github.com/flotillakv/flotilla/kv/request"
)

// ending is an error with the code that the client gets. A plain status would not do: that of a failed
// call to the scheduler must not reach the client.
type ending struct {
	code codes.Code
	text string
}

func endf(code codes.Code, format string, args ...any) error {
	return &ending{code, fmt.Sprintf(format, args...)}
}

func (e *ending) Error() string              { return e.text }
func (e *ending) GRPCStatus() *status.Status { return status.New(e.code, e.text) }

var errStopping = endf(codes.Unavailable, "the store is stopping: continue on another replica")

// statusOf gives an error the code that feed.proto names. The refusals of the catalog and of the cluster's
// kind keep their text, by which clients recognize them.
func statusOf(err error) error {
	var refusal *keyspace.Refusal
	var old *request.TooOld
	switch {
	case errors.As(err, new(*ending)):
		return err
	case errors.As(err, &refusal) && refusal.Reason == keyspace.Denied:
		return endf(codes.PermissionDenied, "%v", err)
	case refusal != nil, errors.As(err, new(*request.WrongKind)), errors.Is(err, feed.ErrHeldBack):
		return endf(codes.FailedPrecondition, "%v", err)
	case errors.Is(err, feed.ErrKind):
		return statusOf(new(request.WrongKind))
	case errors.As(err, &old):
		return endf(codes.OutOfRange, "time %d %s %d: watch again from the present, with the contents", old.Asked, request.TooOldText, old.Floor)
	case errors.As(err, new(*request.Invalid)):
		return endf(codes.InvalidArgument, "%v", err)
	case errors.Is(err, feed.ErrFull):
		return endf(codes.ResourceExhausted, "%v", err)
	}
	return endf(codes.Unavailable, "the store cannot serve the watch now: %v; try again, or continue on another replica", err)
}

// gone returns the error of a call that its client has ended.
func gone(call context.Context) error {
	return endf(status.FromContextError(call.Err()).Code(), "%v", call.Err())
}
