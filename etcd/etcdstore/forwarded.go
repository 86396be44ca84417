package etcdstore

import (
	"context"
	"errors"
	"strings"

	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
	"github.com/flotillakv/flotilla/kv/client"
)

// forwardedMethods has what a sequencer does for the gateways.
var forwardedMethods = map[sequencerpb.Method]func(*Store, context.Context, *sequencerpb.Call) (proto.Message, error){
	sequencerpb.Method_PUT:          decoding((*Store).servePut),
	sequencerpb.Method_DELETE_RANGE: decoding((*Store).serveDeleteRange),
	sequencerpb.Method_TXN:          decoding((*Store).serveTxn),
	sequencerpb.Method_COMPACT:      decoding((*Store).serveCompact),
	sequencerpb.Method_GRANT:        decoding((*Store).serveGrant),
	sequencerpb.Method_REVOKE:       decoding((*Store).serveLeaseRevoke),
	sequencerpb.Method_RENEW:        decoding((*Store).serveRenewals),
	sequencerpb.Method_TIME_TO_LIVE: decoding((*Store).serveTimeToLive),
	sequencerpb.Method_LEASES:       decoding((*Store).serveLeases),
}

// isRepeatable reports whether a call may be made again after an unknown outcome.
func isRepeatable(m sequencerpb.Method) bool {
	return m == sequencerpb.Method_RENEW || m == sequencerpb.Method_TIME_TO_LIVE || m == sequencerpb.Method_LEASES
}

// message is a pointer to a generated struct.
type message[T any] interface {
	*T
	proto.Message
}

func decoding[T any, Request message[T], Response proto.Message](
	serve func(*Store, context.Context, Request) (Response, error),
) func(*Store, context.Context, *sequencerpb.Call) (proto.Message, error) {
	return func(s *Store, ctx context.Context, call *sequencerpb.Call) (proto.Message, error) {
		req := Request(new(T))
		if proto.Unmarshal(call.Request, req) != nil {
			return nil, errUnknownCall
		}
		ctx, err := withForwardedBlocks(ctx, req, call.CompressedPuts)
		if err != nil {
			return nil, err
		}
		return serve(s, ctx, req)
	}
}

// overLimit ends a forwarded call without effect if its sender has no memory for so many bytes.
type overLimit int

func (overLimit) Error() string { return "the call has read more than its sender has allowed" }

type readLimitKey struct{}

// withReadLimit returns a context whose calls fail with overLimit if they read more. 0 is no limit.
func withReadLimit(ctx context.Context, limit int) context.Context {
	return context.WithValue(ctx, readLimitKey{}, limit)
}

func readLimitOf(ctx context.Context) int {
	limit, _ := ctx.Value(readLimitKey{}).(int)
	return limit
}

// serveForwarded carries out a call that has come on a link.
func (s *Store) serveForwarded(ctx context.Context, call *sequencerpb.Call, memory *admission) *sequencerpb.Result {
	serve := forwardedMethods[call.Method]
	if serve == nil {
		return resultOf(errUnknownCall)
	}

	hold := func(total int) error {
		if call.Method == sequencerpb.Method_LEASES && total > maxWriteBytes { // a write has that limit anyway
			return errWriteTooLarge
		}
		if !memory.tryHold(total) {
			return errDeclined
		}
		return nil
	}

	resp, err := serve(s, withReadLimit(WithHold(ctx, hold), int(call.ReadLimit)), call)
	if err != nil {
		return resultOf(err)
	}

	encoded, err := proto.Marshal(resp)
	if err != nil {
		return &sequencerpb.Result{Outcome: sequencerpb.Outcome_UNKNOWN}
	}
	return &sequencerpb.Result{Outcome: sequencerpb.Outcome_SUCCEEDED, Response: encoded}
}

// resultOf describes the error of a forwarded call.
func resultOf(err error) *sequencerpb.Result {
	read, isOverLimit := errors.AsType[overLimit](err)
	switch {
	case client.IsOutcomeUnknown(err), errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return &sequencerpb.Result{Outcome: sequencerpb.Outcome_UNKNOWN}
	case hasMoved(err):
		return &sequencerpb.Result{Outcome: sequencerpb.Outcome_MOVED}
	case err == errDeclined:
		return &sequencerpb.Result{Outcome: sequencerpb.Outcome_DECLINED}
	case isOverLimit:
		return &sequencerpb.Result{Outcome: sequencerpb.Outcome_OVER_LIMIT, Read: int64(read)}
	}

	// A wrapped status is that of a store or a scheduler.
	if own, is := compactedIfCollected(err).(interface{ GRPCStatus() *status.Status }); is {
		s := own.GRPCStatus()
		return &sequencerpb.Result{Outcome: sequencerpb.Outcome_FAILED, Code: uint32(s.Code()), Message: s.Message()}
	}

	entry, _ := errcode.Of(err)
	return &sequencerpb.Result{Outcome: sequencerpb.Outcome_FAILED, ErrorCode: entry.Code, Message: strings.ToValidUTF8(err.Error(), "")}
}
