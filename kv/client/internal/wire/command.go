package wire

import (
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/kv/client/internal/stream"
)

// Overhead is the approximate size of a request without its keys and values.
const Overhead = 64

// Command is a request to one region. It owns its bytes, because it may still be waiting
// to be sent after the caller has given up.
type Command interface {
	// Name is the operation that errors name.
	Name() string

	// writes reports whether the command changes data and must not be sent again
	// while its outcome is unknown.
	writes() bool
}

// batched commands are sent on a BatchCommands stream.
type batched interface {
	request(*kvrpcpb.Context) *tikvpb.BatchCommandsRequest_Request
	bytes() int
}

// Repeatable reports whether a command may be sent again while its outcome is unknown.
func Repeatable(c Command) bool { return !c.writes() }

// AnyReplica reports whether a command is a read that followers can serve.
func AnyReplica(c Command) bool {
	switch c.(type) {
	case *Get, *BatchGet, *Scan, *RawGet, *RawBatchGet, *RawScan, *RawTTL, *RawChecksum:
		return true
	}
	return false
}

// Request returns the request for a BatchCommands stream, and its approximate size. It returns nil if
// the command needs [Call].
func Request(c Command, ctx *kvrpcpb.Context) (_ *tikvpb.BatchCommandsRequest_Request, bytes int) {
	if b, ok := c.(batched); ok {
		return b.request(ctx), b.bytes()
	}
	return nil, 0
}

// single commands are sent as unary calls.
type single interface {
	call(context.Context, tikvpb.TikvClient, *kvrpcpb.Context, ...grpc.CallOption) (answer, error)
}

type answer = stream.Answer

// Call sends a command for which [Request] returns nil.
func Call(ctx context.Context, c Command, rpc tikvpb.TikvClient, kv *kvrpcpb.Context, o ...grpc.CallOption) (stream.Answer, error) {
	return c.(single).call(ctx, rpc, kv, o...)
}
