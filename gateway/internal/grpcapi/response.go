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

// piecesPerAdvance is the number of pieces after which SendLarge reports progress.
const piecesPerAdvance = 16 << 20 / piece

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
	return SendLarge(ctx, e.rpc, Client{Patience: e.o.Stall, Stalled: stalled}, data)
}

// Client says how SendLarge follows the receiver of a message.
type Client struct {
	Patience time.Duration // allowed for each piece
	Stalled  func()        // is called when that has passed
	Advanced func()        // if set, is called for every 16 MiB that the client has taken
}

// SendLarge sends the parts of an encoded message, and returns when gRPC has written them. The server must
// have the codec of package codec.
func SendLarge(ctx context.Context, rpc grpc.ServerStream, to Client, parts ...[]byte) error {
	stall := time.AfterFunc(to.Patience, to.Stalled)
	defer stall.Stop()
	pieces, written := split(parts)
	total := len(pieces)
	if err := rpc.SendMsg(pieces); err != nil {
		return err
	}
	ended, dropped := ctx.Done(), (<-chan time.Time)(nil)
	for taken := 0; taken < total; {
		select {
		case <-written:
			stall.Reset(to.Patience)
			if taken++; taken%piecesPerAdvance == 0 && to.Advanced != nil {
				to.Advanced()
			}
		case <-ended:
			ended, dropped = nil, time.After(dropTime)
		case <-dropped:
			return ctx.Err()
		}
	}
	return nil
}

// split returns the pieces of a message, and a channel that receives a value as gRPC frees each.
func split(parts [][]byte) (pieces mem.BufferSlice, written progress) {
	var chunks [][]byte
	for _, part := range parts {
		chunks = slices.AppendSeq(chunks, slices.Chunk(part, piece))
	}

	written = make(progress, len(chunks))
	for _, chunk := range chunks {
		for mem.IsBelowBufferPoolingThreshold(cap(chunk)) { // gRPC would not report such a buffer
			chunk = slices.Grow(chunk, cap(chunk)+1<<10)
		}
		pieces = append(pieces, mem.NewBuffer(&chunk, written))
	}
	return pieces, written
}

// progress is the pool of a message's pieces, and so learns when gRPC has written one.
type progress chan struct{}

func (progress) Get(size int) *[]byte { return new(make([]byte, size)) }
func (p progress) Put(*[]byte)        { p <- struct{}{} }
