package server

import (
	"encoding/binary"
	"io"

	"github.com/pkg/errors"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/internal/wholemessages"
)

// wire is a stream as gRPC's own RecvMsg reads it. RecvMsg takes any message in as soon as it
// has begun. The store looks at its length first, and makes room; until it reads on, HTTP/2's
// flow control holds the client.
type wire interface {
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
	RecvCompress() string
}

// wireOf returns the wire under a stream. gRPC does not promise these methods, and a program that
// embeds a store chooses its own version of gRPC.
func (s *Server) wireOf(rpc grpc.ServerStream) wire {
	if w, ok := grpc.ServerTransportStreamFromContext(rpc.Context()).(wire); ok {
		return w
	}
	s.wireWarning.Do(func() {
		s.log.Warn("this version of gRPC delivers only whole messages, so large frames of commands may exceed the memory limit: "+
			"build with the version in Flotilla's go.mod", "grpc", grpc.Version)
	})
	return wholemessages.New(rpc)
}

// arrival is a message that has begun. It is read to its end before the next one.
type arrival struct {
	wire       wire
	left       int
	compressed bool
}

// nextMessage waits for a message to begin. It returns io.EOF when the client has closed its side.
func nextMessage(w wire, limit int) (*arrival, error) {
	var header [5]byte
	if err := w.ReadMessageHeader(header[:]); err != nil {
		return nil, wireError(err)
	}
	m := &arrival{wire: w, left: int(binary.BigEndian.Uint32(header[1:])), compressed: header[0] != 0}
	if m.left > limit {
		return nil, status.Errorf(codes.ResourceExhausted, "message of %d bytes, the limit is %d", m.left, limit)
	}
	return m, nil
}

// readBytes is how much of a message gRPC holds at a time, beside the flow control window.
const readBytes = 1 << 20

// Read implements io.Reader.
func (m *arrival) Read(p []byte) (int, error) {
	n := min(len(p), m.left, readBytes)
	if n == 0 && m.left == 0 {
		return 0, io.EOF
	}
	data, err := m.wire.Read(n)
	if err != nil {
		return 0, wireError(err)
	}
	defer data.Free()
	m.left -= n
	return data.CopyTo(p), nil
}

// frame reads the message as a frame of commands.
func (m *arrival) frame() (*frame, error) {
	data := make([]byte, m.left)
	if _, err := io.ReadFull(m, data); err != nil {
		return nil, err
	}
	f := new(frame)
	if err := f.Unmarshal(data); err != nil {
		return nil, status.Errorf(codes.Internal, "batch commands: %v", err)
	}
	return f, nil
}

// content returns the decompressed message.
func (m *arrival) content() (io.Reader, error) {
	if !m.compressed {
		return m, nil
	}
	name := m.wire.RecvCompress()
	c := encoding.GetCompressor(name)
	if c == nil {
		return nil, status.Errorf(codes.Unimplemented, "a message is compressed by %q", name)
	}
	r, err := c.Decompress(m)
	return r, errors.Wrap(err, "decompress a message")
}

// wireError gives errors that gRPC does not return itself a status.
func wireError(err error) error {
	if err == io.ErrUnexpectedEOF {
		return status.Error(codes.Internal, "the stream ended within a message")
	}
	return err
}
