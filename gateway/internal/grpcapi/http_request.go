package grpcapi

import (
	"io"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/internal/rpc/arrival"
)

// httpWire is the grpc.ServerTransportStream and the arrival.Wire of an httpStream. It reads nothing
// ahead, so HTTP/2's flow control holds back a client whose message has no memory yet.
type httpWire struct {
	*httpStream
	begun atomic.Bool // a message has begun to arrive
}

func (w *httpWire) Method() string { return w.request.URL.Path }

func (w *httpWire) SetTrailer(md metadata.MD) error {
	w.httpStream.SetTrailer(md)
	return nil
}

// RecvCompress is empty before the first message. Handlers ask at that time only to turn off the
// compression of responses. These are never compressed, and grpc.SetSendCompressor would fail.
func (w *httpWire) RecvCompress() string {
	if !w.begun.Load() {
		return ""
	}
	return w.request.Header.Get("Grpc-Encoding")
}

func (w *httpWire) ReadMessageHeader(header []byte) error {
	w.begun.Store(true)
	return w.fill(header)
}

func (w *httpWire) Read(n int) (mem.BufferSlice, error) {
	data := make([]byte, n)
	switch err := w.fill(data); {
	case err == io.EOF:
		return nil, io.ErrUnexpectedEOF
	case err != nil:
		return nil, err
	}
	return mem.BufferSlice{mem.SliceBuffer(data)}, nil
}

func (w *httpWire) fill(p []byte) error {
	_, err := io.ReadFull(w.request.Body, p)
	if err == nil || err == io.EOF || err == io.ErrUnexpectedEOF {
		return err
	}

	w.cancel() // the client has reset the stream, or has gone
	return w.ended()
}

// RecvMsg implements grpc.ServerStream.
func (s *httpStream) RecvMsg(into any) error {
	limit := s.o.MaxReceive
	m, err := arrival.Next(s.wire, limit)
	if err != nil {
		return err
	}

	var data []byte
	content, err := m.Content()
	if err == nil {
		data, err = io.ReadAll(io.LimitReader(content, int64(limit)+1))
	}
	if len(data) > limit {
		return status.Errorf(codes.ResourceExhausted, "the message is larger than %d bytes once it is decompressed", limit)
	}
	if err == nil {
		err = proto.Unmarshal(data, into.(proto.Message))
	}

	if _, hasStatus := status.FromError(err); !hasStatus {
		return status.Errorf(codes.Internal, "the message cannot be read: %v", err)
	}
	return err
}
