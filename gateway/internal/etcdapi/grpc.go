package etcdapi

import (
	"context"
	"errors"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/gateway/internal/grpcapi"
	"github.com/flotillakv/flotilla/internal/rpc/arrival"
	"github.com/flotillakv/flotilla/proto/codec"
)

// workers is the number of goroutines that the endpoints keep for calls, so that a call need not grow
// a new stack. Further calls get goroutines of their own.
const workers = 512

// newGRPCServer returns a server without a limit on the streams of a connection. A client would queue
// an Unlock behind the calls that wait for it. Admission limits them instead.
func (e *endpoint) newGRPCServer() *grpc.Server {
	sharers := max(len(e.server.o.Endpoints), len(e.server.endpoints())+1)
	return grpc.NewServer(
		grpcapi.Identify(e.log),
		codec.ServerOption(),
		grpc.UnknownServiceHandler(e.handleGRPC),
		grpc.NumStreamWorkers(uint32(workers/sharers)),
		grpc.StaticStreamWindowSize(maxStreamRequest),
		grpc.StaticConnWindowSize(4<<20),
		grpc.WriteBufferSize(64<<10), // a connection holds the buffer only while it writes
		grpc.MaxHeaderListSize(maxHeaderBytes),
		grpc.MaxRecvMsgSize(maxStreamRequest),
		grpc.WaitForHandlers(true),
		grpc.ConnectionTimeout(10*time.Second),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: time.Minute}),
	)
}

// handleGRPC serves every method. gRPC would read a unary request before it is admitted.
func (e *endpoint) handleGRPC(_ any, rpc grpc.ServerStream) error {
	c, ctx := e.newCall(rpc.Context(), grpcapi.ConnectionOf(rpc.Context()).Who, 1)
	err := e.translate(ctx, c.serveGRPC(ctx, rpc))
	c.end(err)
	return err
}

func (c *call) serveGRPC(ctx context.Context, rpc grpc.ServerStream) error {
	e, transport := c.endpoint, grpc.ServerTransportStreamFromContext(ctx)
	if c.method = e.methods[transport.Method()]; c.method == nil {
		return notServed(transport.Method())
	}

	wire, ok := transport.(arrival.Wire)
	if !ok {
		return errors.New("this version of gRPC delivers only whole messages: build with that of Flotilla's go.mod")
	}
	if wire.RecvCompress() != "" { // SendLarge cannot follow a compressed copy of the response
		if err := grpc.SetSendCompressor(ctx, encoding.Identity); err != nil {
			return err
		}
	}

	if served, err := c.identifyGRPC(ctx, rpc); served || err != nil {
		return err
	}
	if err := c.admit(ctx); err != nil {
		return err
	}
	if c.method.stream != nil {
		return c.serveStream(ctx, func(ctx context.Context) grpc.ServerStream {
			return &grpcStream{rpc, ctx, e, c.method.duplex}
		})
	}

	e.running.Add(1)
	defer e.running.Add(-1)

	resp, err := c.serveUnary(ctx, func(req any) error { return c.receive(ctx, wire, req.(proto.Message)) })
	if err != nil {
		return err
	}

	data, err := c.encode(ctx, resp.(proto.Message))
	if err != nil {
		return err
	}

	// A client that reads a large page quickly keeps it, however long that takes.
	c.admitted.AwaitClient()
	return e.send(ctx, rpc, data, grpcapi.Client{Stalled: grpcapi.ConnectionOf(ctx).Disconnect, Advanced: c.admitted.AwaitClient})
}

// maxRequestBuffer is small, because a call holds its buffer before the limits of memory count its request.
const maxRequestBuffer = 16 << 10

var requestBuffers = sync.Pool{New: func() any { return new([]byte) }}

// receive reads and decodes a unary request.
func (c *call) receive(ctx context.Context, wire arrival.Wire, req proto.Message) error {
	buffer := requestBuffers.Get().(*[]byte)
	defer requestBuffers.Put(buffer)
	data, err := c.readMessage(ctx, wire, *buffer)
	if err != nil {
		return err
	}
	if cap(data) <= maxRequestBuffer {
		*buffer = data[:0] // decoding copies all fields
	}

	if _, is := req.(*pb.TxnRequest); is && len(data) > uncountedBytes {
		if err := c.growElements(ctx, countElements(data, c.endpoint.limits().elements())); err != nil {
			return err
		}
	}
	if err := proto.Unmarshal(data, req); err != nil {
		return unreadable(err)
	}
	return nil
}

func (c *call) readMessage(ctx context.Context, wire arrival.Wire, buffer []byte) ([]byte, error) {
	patience := c.endpoint.server.o.Stall
	stall := time.AfterFunc(patience, grpcapi.ConnectionOf(ctx).Disconnect)
	defer stall.Stop()

	limit := c.endpoint.limits().messageBytes()
	m, err := arrival.Next(wire, limit)
	if status.Code(err) == codes.ResourceExhausted {
		return nil, rpctypes.ErrGRPCRequestTooLarge
	} else if err != nil {
		return nil, unreadable(err)
	}

	size, most := int64(m.Left), m.Left
	if m.Compressed {
		size, most = -1, min(m.Left*maxInflation, limit)
	}
	if most > smallBytes {
		stall.Stop() // the wait for memory is not the client's fault
		if err := c.grow(ctx, most); err != nil {
			return nil, err
		}
		stall.Reset(timeFor(m.Left, patience))
		c.admitted.AwaitClient()
		defer c.admitted.ResumeWork()
	}

	content, err := m.Content()
	if err != nil {
		return nil, unreadable(err)
	}
	return readRequest(buffer, content, size, int64(limit))
}

// send returns when gRPC holds only a small part of the message.
func (e *endpoint) send(ctx context.Context, rpc grpc.ServerStream, data [][]byte, to grpcapi.Client) error {
	if len(data) == 1 && len(data[0]) <= smallBytes {
		return rpc.SendMsg(mem.BufferSlice{mem.SliceBuffer(data[0])})
	}
	to.Patience = e.server.o.Stall
	return grpcapi.SendLarge(ctx, rpc, to, data...)
}

// encode waits for a turn if the message is large.
func (c *call) encode(ctx context.Context, m proto.Message) (data [][]byte, _ error) {
	size := proto.Size(m)
	err := c.admitted.Encode(ctx, size, func() (err error) {
		data, err = encodeParts(m, size)
		return err
	})
	if err != nil && ctx.Err() == nil {
		return nil, status.Errorf(codes.Internal, "flotilla: encode the response: %v", err)
	}
	return data, err
}

// grpcStream gives a stream the context of its call, and accounts for its responses.
type grpcStream struct {
	grpc.ServerStream
	ctx      context.Context
	endpoint *endpoint
	duplex   bool
}

func (s *grpcStream) Context() context.Context { return s.ctx }

func (s *grpcStream) RecvMsg(m any) error {
	if !s.duplex {
		// Only the end of the connection interrupts the wait for the one request.
		stall := time.AfterFunc(s.endpoint.server.o.Stall, grpcapi.ConnectionOf(s.ctx).Disconnect)
		defer stall.Stop()
		return s.ServerStream.RecvMsg(m)
	}

	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	return callOf(s.ctx).pace(s.ctx)
}

func (s *grpcStream) SendMsg(m any) error {
	c := callOf(s.ctx)
	held, err := c.holdMessage(s.ctx, m.(proto.Message))
	if err != nil {
		return err
	}
	if held != nil {
		defer held.Release()
	}

	data, err := c.encode(s.ctx, m.(proto.Message))
	if err != nil {
		return err
	}

	// A client may leave a watch or a list unread while it goes on with its other calls. A snapshot
	// also takes disk space, which no pool could take back.
	isSnapshot := c.listing && c.method == s.endpoint.methods[pb.Maintenance_Snapshot_FullMethodName]
	switch {
	case c.listing && !isSnapshot:
		return s.sendList(data, held)
	case held != nil && !isSnapshot:
		return s.sendHeld(data, held, held.MarkStalled)
	}
	return s.sendHeld(data, held, grpcapi.ConnectionOf(s.ctx).Disconnect)
}

// sendList lets a message of a list wait for its reader, until the list's place or memory is needed.
func (s *grpcStream) sendList(data [][]byte, held *core.Message) error {
	listStalled, resume := callOf(s.ctx).admitted.PauseList()
	defer resume()

	if held == nil {
		// A small message can wait for the client too, and send has no timer for it.
		stall := time.AfterFunc(s.endpoint.server.o.Stall, listStalled)
		defer stall.Stop()
		return s.sendHeld(data, nil, listStalled)
	}
	return s.sendHeld(data, held, func() {
		held.MarkStalled()
		listStalled()
	})
}

// sendHeld sends a message. held is its memory, or nil if it is small.
func (s *grpcStream) sendHeld(data [][]byte, held *core.Message, stalled func()) error {
	err := s.endpoint.send(s.ctx, s.ServerStream, data, grpcapi.Client{Stalled: stalled})

	// When the gateway ends a stream, gRPC keeps its unread message, which no limit would count.
	if held != nil && errors.Is(err, context.Canceled) && context.Cause(s.ctx) != context.Canceled {
		grpcapi.ConnectionOf(s.ctx).Disconnect()
	}
	return err
}
