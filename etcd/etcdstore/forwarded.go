package etcdstore

import (
	"context"
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/etcd/sequencerpb"
	"github.com/flotillakv/flotilla/kv/client"
)

// forwardedMethods has what a sequencer does for other gateways.
var forwardedMethods = map[sequencerpb.Method]func(*Store, context.Context, []byte) (proto.Message, error){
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
) func(*Store, context.Context, []byte) (proto.Message, error) {
	return func(s *Store, ctx context.Context, encoded []byte) (proto.Message, error) {
		req := Request(new(T))
		if proto.Unmarshal(encoded, req) != nil {
			return nil, errDeclined
		}
		return serve(s, ctx, req)
	}
}

// overLimit ends a forwarded call without effect if its sender has no memory for so many bytes.
type overLimit int

func (overLimit) Error() string { return "the call has read more than its sender has allowed" }

// serveForwarded carries out the call of another gateway.
func (s *Store) serveForwarded(ctx context.Context, call *sequencerpb.Call, memory Admission) *sequencerpb.Result {
	serve := forwardedMethods[call.Method]
	if serve == nil || s.Head().Err != nil {
		return resultOf(errDeclined)
	}

	hold := func(total int) error {
		if total > maxWriteBytes || !memory.TryHold(total) {
			return errDeclined
		}
		return nil
	}
	ctx = withOrigin(WithHold(ctx, hold), &origin{forwarded: true, readLimit: int(call.ReadLimit)})

	resp, err := serve(s, ctx, call.Request)
	if err != nil {
		return resultOf(err)
	}

	encoded, err := proto.Marshal(resp)
	if err != nil {
		return &sequencerpb.Result{Outcome: sequencerpb.Outcome_UNKNOWN}
	}
	return &sequencerpb.Result{Outcome: sequencerpb.Outcome_SUCCEEDED, Response: encoded}
}

// resultOf passes on the errors that describe the request. Any other may be a fault of this gateway
// alone, so the sender tries by itself if that is safe.
func resultOf(err error) *sequencerpb.Result {
	if client.IsOutcomeUnknown(err) || errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return &sequencerpb.Result{Outcome: sequencerpb.Outcome_UNKNOWN}
	}
	if errors.Is(err, errMoved) {
		return &sequencerpb.Result{Outcome: sequencerpb.Outcome_MOVED}
	}
	if read, is := errors.AsType[overLimit](err); is {
		return &sequencerpb.Result{Outcome: sequencerpb.Outcome_OVER_LIMIT, Read: int64(read)}
	}

	// A wrapped status is that of a store or a scheduler.
	if own, is := err.(interface{ GRPCStatus() *status.Status }); is && own.GRPCStatus().Code() != codes.Unavailable {
		s := own.GRPCStatus()
		return &sequencerpb.Result{Outcome: sequencerpb.Outcome_FAILED, Code: uint32(s.Code()), Message: s.Message()}
	}
	return &sequencerpb.Result{Outcome: sequencerpb.Outcome_DECLINED}
}
