package grpcapi

import (
	"context"
	"errors"
	"io"
	"math"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/gzip" // clients may ask for it
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/arrival"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/gateway"
)

const (
	// piece is the unit in which the progress of a message is checked.
	piece = 256 << 10
	// maxMessage leaves room for the tags and lengths of the largest request.
	maxMessage = gateway.MaxRequest + 32*gateway.MaxOperations
	// elementBytes is the memory of an empty element of a list, which takes two bytes on the wire.
	elementBytes = 128
)

var (
	errCrowded  = errcode.New(errcode.Unavailable, "too many requests are waiting: try again later")
	errTooLarge = gateway.TooLarge("the request is larger than %d MiB: send it in parts", gateway.MaxRequest>>20)
	errNotOne   = gateway.Invalid("a call must send exactly one request")
)

// receive begins the call, and decodes its request.
func (e *exchange) receive(ctx context.Context, request proto.Message) error {
	data, err := e.read(ctx)
	if err != nil {
		return err
	}
	return decode(data, request, func(bytes int64) error { return e.call.Grow(ctx, bytes) })
}

// read returns the only message of the stream.
func (e *exchange) read(ctx context.Context) ([]byte, error) {
	wire, ok := grpc.ServerTransportStreamFromContext(ctx).(arrival.Wire)
	if !ok {
		return nil, errors.New("this version of gRPC delivers only whole messages: build with the version in Flotilla's go.mod")
	}
	if !e.arriving.TryAcquire(1) {
		return nil, errCrowded
	}
	defer e.arriving.Release(1)
	if wire.RecvCompress() != "" { // send cannot follow a compressed copy of the response
		if err := grpc.SetSendCompressor(ctx, encoding.Identity); err != nil {
			return nil, err
		}
	}
	stall := time.AfterFunc(e.o.Stall, e.from.disconnect)
	defer stall.Stop()
	m, err := arrival.Next(wire, maxMessage)
	switch {
	case err == io.EOF:
		return nil, errNotOne
	case status.Code(err) == codes.ResourceExhausted:
		return nil, errTooLarge
	case err != nil:
		return nil, unreadable(ctx, err)
	}
	data, err := e.readContent(ctx, m, stall)
	if err != nil {
		return nil, err
	}
	if _, err := arrival.Next(wire, math.MaxInt); err == nil {
		return nil, errNotOne
	} else if err != io.EOF {
		return nil, unreadable(ctx, err)
	}
	return data, nil
}

// readContent takes memory for a message and reads it. stall runs only while it is the client's turn.
func (e *exchange) readContent(ctx context.Context, m *arrival.Message, stall *time.Timer) (_ []byte, err error) {
	stall.Stop()
	if e.call, err = e.service.Begin(ctx, e.from.who, int64(m.Left)); err != nil {
		return nil, err
	}
	data := make([]byte, 0, m.Left+1) // with room to meet the end
	stall.Reset(e.o.Stall)
	content, err := m.Content()
	for err == nil {
		if len(data) == cap(data) { // the message is compressed
			stall.Stop()
			more := min(len(data), maxMessage+1-len(data))
			if err := e.call.Grow(ctx, int64(more)); err != nil {
				return nil, err
			}
			data = append(make([]byte, 0, len(data)+more), data...)
		}
		stall.Reset(e.o.Stall)
		var n int
		n, err = content.Read(data[len(data):min(cap(data), len(data)+piece)])
		if data = data[:len(data)+n]; len(data) > maxMessage {
			return nil, errTooLarge
		}
	}
	if err != io.EOF || m.Left > 0 {
		return nil, unreadable(ctx, err)
	}
	return data, nil
}

// unreadable gives a code to an error of the stream.
func unreadable(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return errcode.New(errcode.FromContext(ctx.Err()), "the call ended before its request had arrived")
	}
	return gateway.Invalid("the request cannot be read: %s", status.Convert(err).Message())
}

// decode fills in a request, after it has asked grow for the memory of its lists.
func decode(data []byte, request proto.Message, grow func(bytes int64) error) error {
	if n := countElements(data, request); n > gateway.MaxOperations {
		return gateway.TooLarge("the request has more than %d operations, conditions or ETags: send it in parts", gateway.MaxOperations)
	} else if n > 0 {
		if err := grow(n * elementBytes); err != nil {
			return err
		}
	}
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(data, request); err != nil {
		return gateway.Invalid("the request is not a %s: %v", proto.MessageName(request), err)
	}
	return nil
}

// countElements returns the total length of a request's lists, which are all at its top level. It
// stops above the limit, and at a malformed field, as the decoder does.
func countElements(data []byte, request proto.Message) (n int64) {
	fields := request.ProtoReflect().Descriptor().Fields()
	for len(data) > 0 && n <= gateway.MaxOperations {
		number, _, size := protowire.ConsumeField(data)
		if size < 0 {
			break
		}
		if field := fields.ByNumber(number); field != nil && field.IsList() {
			n++
		}
		data = data[size:]
	}
	return n
}
