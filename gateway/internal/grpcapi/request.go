package grpcapi

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	_ "google.golang.org/grpc/encoding/gzip" // clients may ask for it
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/rpc/arrival"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

const (
	// piece is the unit in which the progress of a message is checked.
	piece = 256 << 10
	// maxMessage leaves room for the tags and lengths of the largest request.
	maxMessage = core.MaxRequest + 32*core.MaxOperations
	// maxInflation is the highest ratio that gzip can reach.
	maxInflation = 1032
	// An operation or a condition takes elementBytes of memory besides its key and value. A valid one
	// takes at least leastElement bytes on the wire, and the service rejects the others.
	elementBytes, leastElement = 240, 7
)

var (
	errTooLarge = core.TooLarge("the request is larger than %d MiB: send it in parts", core.MaxRequest>>20)
	errNotOne   = core.Invalid("a call must send exactly one request")
)

// receive begins the call, and decodes its request.
func (e *exchange) receive(ctx context.Context, request proto.Message) error {
	wire, ok := grpc.ServerTransportStreamFromContext(ctx).(arrival.Wire)
	if !ok {
		return errors.New("this version of gRPC delivers only whole messages: build with the version in Flotilla's go.mod")
	}

	var err error
	if e.call, err = e.service.Begin(ctx, e.who, 0); err != nil {
		return err
	}
	if wire.RecvCompress() != "" { // send cannot follow a compressed copy of the response
		if err := grpc.SetSendCompressor(ctx, encoding.Identity); err != nil {
			return err
		}
	}
	stall := time.AfterFunc(e.o.Stall, e.from.Disconnect)
	defer stall.Stop()
	m, err := arrival.Next(wire, maxMessage)
	if err != nil {
		return unreadable(ctx, err)
	}
	stall.Stop() // the wait for memory is not the client's fault
	if err := e.call.Grow(ctx, memoryFor(m, request)); err != nil {
		return err
	}

	e.call.AwaitClient()
	defer e.call.ResumeWork()
	data, err := readContent(m, func() { stall.Reset(e.o.Stall) })
	if err != nil {
		return unreadable(ctx, err)
	}
	if _, err := arrival.Next(wire, maxMessage); err == nil {
		return errNotOne
	} else if err != io.EOF {
		return unreadable(ctx, err)
	}
	return decode(data, request)
}

// memoryFor returns the most that a message can take once it is decoded. A call asks for all of it at
// once, because calls that hold memory while they wait for more would block each other.
func memoryFor(m *arrival.Message, request proto.Message) int64 {
	size := int64(m.Left)
	if m.Compressed {
		size = min(size*maxInflation, maxMessage)
	}
	switch request.(type) {
	case *gatewaypb.BatchRequest, *gatewaypb.TxnRequest:
		size += min(size/leastElement, core.MaxOperations) * elementBytes
	}
	return size
}

// readContent returns the decompressed message. It calls progress before each read.
func readContent(m *arrival.Message, progress func()) ([]byte, error) {
	progress()
	data := make([]byte, 0, m.Left+1) // with room to find the end
	content, err := m.Content()
	for err == nil {
		data = slices.Grow(data, 1)
		progress()
		var n int
		n, err = content.Read(data[len(data):min(cap(data), len(data)+piece)])
		if data = data[:len(data)+n]; len(data) > maxMessage {
			return nil, errTooLarge
		}
	}
	switch {
	case err != io.EOF:
		return nil, err
	case m.Left > 0:
		return nil, io.ErrUnexpectedEOF
	}
	return data, nil
}

// unreadable gives a code to an error of the stream.
func unreadable(ctx context.Context, err error) error {
	switch {
	case err == io.EOF:
		return errNotOne
	case err == errTooLarge, status.Code(err) == codes.ResourceExhausted:
		return errTooLarge
	case ctx.Err() != nil:
		return errcode.New(errcode.FromContext(ctx.Err()), "the call ended before its request had arrived")
	}
	return core.Invalid("the request cannot be read: %s", status.Convert(err).Message())
}

// decode fills in a request, unless its lists are too long. An empty element takes only two bytes.
func decode(data []byte, request proto.Message) error {
	if countElements(data, request) > core.MaxOperations {
		return core.TooLarge("the request has more than %d operations, conditions or ETags: send it in parts", core.MaxOperations)
	}
	if err := (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(data, request); err != nil {
		return core.Invalid("the request is not a %s: %v", proto.MessageName(request), err)
	}
	return nil
}

// countElements returns the total length of a request's lists, which are all at its top level. It
// stops above the limit, and at a malformed field, as the decoder does.
func countElements(data []byte, request proto.Message) (n int) {
	fields := request.ProtoReflect().Descriptor().Fields()
	for len(data) > 0 && n <= core.MaxOperations {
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
