package wholemessages

import (
	"encoding/binary"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
)

// Wire reads a stream. A message is in memory before the store has made
// room for it, and the server's limit on messages bounds its size.
type Wire struct {
	rpc  grpc.ServerStream
	rest []byte // of the current message
}

// New returns the Wire of a stream.
func New(rpc grpc.ServerStream) *Wire { return &Wire{rpc: rpc} }

// ReadMessageHeader receives the next message, and fills in its flag and length.
func (w *Wire) ReadMessageHeader(header []byte) error {
	var m encoded
	if err := w.rpc.RecvMsg(&m); err != nil {
		return err
	}
	w.rest = m
	header[0] = 0 // gRPC has decompressed it
	binary.BigEndian.PutUint32(header[1:], uint32(len(m)))
	return nil
}

// Read returns the next n bytes. REQUIRES: the message has so many left.
func (w *Wire) Read(n int) (mem.BufferSlice, error) {
	data := w.rest[:n]
	if w.rest = w.rest[n:]; len(w.rest) == 0 {
		w.rest = nil // an idle stream must not hold its last message
	}
	return mem.BufferSlice{mem.SliceBuffer(data)}, nil
}

// RecvCompress returns no compressor, because gRPC has decompressed the message.
func (*Wire) RecvCompress() string { return "" }

// encoded is a message that package codec receives without decoding it.
type encoded []byte

func (m *encoded) Reset()    { *m = nil }
func (m *encoded) Size() int { return len(*m) }

func (m *encoded) MarshalToSizedBuffer(data []byte) (int, error) { return copy(data, *m), nil }

func (m *encoded) Unmarshal(data []byte) error {
	*m = slices.Clone(data)
	return nil
}
