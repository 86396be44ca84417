package grpcapi

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

// dropTime is how long gRPC gets to drop the response of a call that has ended. It does not give back
// the buffers of a broken connection.
const dropTime = 200 * time.Millisecond

// smallEvent is the size up to which the service counts no memory for an event.
const smallEvent = 8 << 10

// sendEvent lets an event wait for its reader until its memory is needed, because a watcher that pauses
// should not lose the other calls of its connection. gRPC takes only 64 KiB of small events.
func (e *exchange) sendEvent(ctx context.Context, event *gatewaypb.WatchResponse) error {
	if len(event.Value) <= smallEvent {
		return e.rpc.SendMsg(event)
	}
	return e.send(ctx, event, e.call.MarkStalled)
}

// send returns when gRPC holds at most a kilobyte of the response.
func (e *exchange) send(ctx context.Context, response proto.Message, stalled func()) error {
	data, err := proto.Marshal(response)
	if err != nil {
		return err
	}
	if mem.IsBelowBufferPoolingThreshold(len(data)) {
		return e.rpc.SendMsg(mem.BufferSlice{mem.SliceBuffer(data)})
	}
	return SendLarge(ctx, e.rpc, data, e.o.Stall, stalled)
}

// SendLarge sends an encoded message, and returns when gRPC has written it. It calls stalled if the
// client takes longer than patience for a piece. The server must have the codec of package codec.
func SendLarge(ctx context.Context, rpc grpc.ServerStream, data []byte, patience time.Duration, stalled func()) error {
	stall := time.AfterFunc(patience, stalled)
	defer stall.Stop()
	pieces, written, unwritten := split(data)
	if err := rpc.SendMsg(pieces); err != nil {
		return err
	}
	ended, dropped := ctx.Done(), (<-chan time.Time)(nil)
	for unwritten > 0 {
		select {
		case <-written:
			unwritten--
			stall.Reset(patience)
		case <-ended:
			ended, dropped = nil, time.After(dropTime)
		case <-dropped:
			return ctx.Err()
		}
	}
	return nil
}

// split returns the pieces of a message, and a channel that receives n values as gRPC frees them.
func split(data []byte) (pieces mem.BufferSlice, written progress, n int) {
	written = make(progress, len(data)/piece+1)
	for part := range slices.Chunk(data, piece) {
		if mem.IsBelowBufferPoolingThreshold(len(part)) { // gRPC does not report it, so it must not keep data alive
			pieces = append(pieces, mem.SliceBuffer(slices.Clone(part)))
		} else {
			pieces, n = append(pieces, mem.NewBuffer(&part, written)), n+1
		}
	}
	return pieces, written, n
}

// progress is the pool of a message's pieces, and so learns when gRPC has written one.
type progress chan struct{}

func (progress) Get(size int) *[]byte { return new(make([]byte, size)) }
func (p progress) Put(*[]byte)        { p <- struct{}{} }
