package arrival

import (
	"encoding/binary"
	"io"

	"github.com/pkg/errors"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
)

// Wire is a stream as gRPC's own RecvMsg reads it. RecvMsg takes any message in as soon as it
// has begun. A server looks at its length first, and makes room; until it reads on, HTTP/2's
// flow control holds the client.
type Wire interface {
	ReadMessageHeader(header []byte) error
	Read(n int) (mem.BufferSlice, error)
	RecvCompress() string
}

// Message is a message that has begun. It is read to its end before the next one.
type Message struct {
	wire       Wire
	Left       int // bytes that are not read yet
	Compressed bool
}

// Next waits for a message to begin. It returns io.EOF when the client has closed its side.
func Next(w Wire, limit int) (*Message, error) {
	var header [5]byte
	if err := w.ReadMessageHeader(header[:]); err != nil {
		return nil, wireError(err)
	}
	m := &Message{wire: w, Left: int(binary.BigEndian.Uint32(header[1:])), Compressed: header[0] != 0}
	if m.Left > limit {
		return nil, status.Errorf(codes.ResourceExhausted, "message of %d bytes, the limit is %d", m.Left, limit)
	}
	return m, nil
}

// readBytes is how much of a message gRPC holds at a time, beside the flow control window.
const readBytes = 1 << 20

// Read implements io.Reader.
func (m *Message) Read(p []byte) (int, error) {
	n := min(len(p), m.Left, readBytes)
	if n == 0 && m.Left == 0 {
		return 0, io.EOF
	}
	data, err := m.wire.Read(n)
	if err != nil {
		return 0, wireError(err)
	}
	defer data.Free()
	m.Left -= n
	return data.CopyTo(p), nil
}

// Content returns the decompressed message.
func (m *Message) Content() (io.Reader, error) {
	if !m.Compressed {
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
