package feedrpc

import (
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// encoder encodes the responses of one stream, one at a time. It is the pool of their buffers, and
// so learns when gRPC has written one.
type encoder struct {
	small   []byte // reused
	written chan struct{}
}

func newEncoder() *encoder {
	size := 256
	for mem.IsBelowBufferPoolingThreshold(size) { // gRPC would not return it to the pool
		size += 256
	}
	return &encoder{small: make([]byte, 0, size), written: make(chan struct{}, 1)}
}

// encode returns a message for package codec. REQUIRES: the previous one is written.
func (e *encoder) encode(m proto.Message) (mem.BufferSlice, error) {
	data, err := proto.MarshalOptions{}.MarshalAppend(e.small, m)
	return mem.BufferSlice{mem.NewBuffer(&data, e)}, err
}

func (e *encoder) Get(size int) *[]byte { return new(make([]byte, size)) }
func (e *encoder) Put(*[]byte)          { e.written <- struct{}{} }
