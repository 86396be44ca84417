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
	total := cap(written)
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

// split returns the buffers of a message, and a channel that receives a value as gRPC frees each piece.
// Its capacity is the number of pieces. gRPC frees buffers in order, so only the last of a piece reports.
func split(parts [][]byte) (buffers mem.BufferSlice, written progress) {
	total := 0
	for _, part := range parts {
		total += len(part)
	}
	written = make(progress, (total+piece-1)/piece)
	buffers = make(mem.BufferSlice, 0, len(parts)+cap(written))

	offset := 0
	for _, part := range parts {
		for len(part) > 0 {
			n := min(len(part), piece-offset%piece)
			if offset += n; offset%piece == 0 || offset == total {
				buffers = append(buffers, written.reporting(part[:n]))
			} else {
				buffers = append(buffers, mem.SliceBuffer(part[:n]))
			}
			part = part[n:]
		}
	}
	return buffers, written
}

// progress is the pool of a message's pieces, and so learns when gRPC has written one.
type progress chan struct{}

func (p progress) reporting(data []byte) mem.Buffer {
	for mem.IsBelowBufferPoolingThreshold(cap(data)) { // gRPC would not report such a buffer
		data = slices.Grow(data, cap(data)+1<<10)
	}
	return mem.NewBuffer(&data, p)
}

func (progress) Get(size int) *[]byte { return new(make([]byte, size)) }
func (p progress) Put(*[]byte)        { p <- struct{}{} }
