package codec

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"
	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
)

// Codec implements encoding.CodecV2. The zero value is not usable: see New.
type Codec struct {
	pool     mem.BufferPool
	aliasing sync.Map // reflect.Type -> bool, see alias.go
	unsent   atomic.Int64

	// MostCounted, unless it is 0, is the most that one message adds to Unsent. It must be set
	// before the codec is used.
	MostCounted int
}

// largeMessage is the size from which on a message counts as unsent.
const largeMessage = 1 << 20

// pool has buffers of every power of two up to 1 MiB. gRPC's own has none between 32 KiB
// and 1 MiB, and clears the whole buffer each time.
var pool = func() mem.BufferPool {
	p, err := mem.NewBinaryTieredBufferPool(8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20)
	if err != nil {
		panic(err)
	}
	return p
}()

// New makes a codec.
func New() *Codec {
	return &Codec{pool: pool}
}

// ServerOption makes a server use the codec on all its connections.
func ServerOption() grpc.ServerOption { return grpc.ForceServerCodecV2(New()) }

// CallOption makes a client call (or, as a default, a connection) use the codec.
func CallOption() grpc.CallOption { return grpc.ForceCodecV2(New()) }

// message lists the methods of kvproto's generated code that the codec uses.
type message interface {
	Reset()
	Size() int
	MarshalToSizedBuffer([]byte) (int, error)
	Unmarshal([]byte) error
}

// Name returns the content-subtype: on the wire this is ordinary protobuf.
func (c *Codec) Name() string { return proto.Name }

// Marshal encodes v, unless it is a mem.BufferSlice, which is encoded already. gRPC frees the buffer
// after the bytes have been written.
func (c *Codec) Marshal(v any) (mem.BufferSlice, error) {
	m, ok := v.(message)
	if !ok {
		return c.marshalOther(v)
	}
	size := m.Size()
	if size == 0 {
		return nil, nil
	}
	if mem.IsBelowBufferPoolingThreshold(size) {
		data := make([]byte, size)
		if err := marshal(m, data); err != nil {
			return nil, err
		}
		return mem.BufferSlice{mem.SliceBuffer(data)}, nil
	}
	data := c.pool.Get(size)
	if err := marshal(m, *data); err != nil {
		c.pool.Put(data)
		return nil, err
	}
	if size < largeMessage {
		return mem.BufferSlice{mem.NewBuffer(data, c.pool)}, nil
	}
	return mem.BufferSlice{mem.NewBuffer(data, c.lend(size))}, nil
}

// Unsent returns how many bytes of large messages are encoded and not written yet. gRPC takes
// any number of them from its callers, and a client that reads slowly leaves them there.
func (c *Codec) Unsent() int64 { return c.unsent.Load() }

// loan counts one large message until gRPC gives its memory back.
type loan struct {
	codec *Codec
	size  int64           // as it is counted
	lost  runtime.Cleanup // gRPC does not free the buffers of a broken connection
}

func (c *Codec) lend(size int) *loan {
	if c.MostCounted > 0 {
		size = min(size, c.MostCounted)
	}
	c.unsent.Add(int64(size))
	l := &loan{codec: c, size: int64(size)}
	l.lost = runtime.AddCleanup(l, func(n int64) { c.unsent.Add(-n) }, int64(size))
	return l
}

// Get and Put make it the pool of its message.
func (l *loan) Get(size int) *[]byte { return l.codec.pool.Get(size) }

func (l *loan) Put(data *[]byte) {
	l.lost.Stop()
	runtime.KeepAlive(l)
	l.codec.unsent.Add(-l.size)
	l.codec.pool.Put(data)
}

// marshal fills data, whose length is the message's size. A message that is
// changed meanwhile is the caller's mistake; it must not leave as garbage.
func marshal(m message, data []byte) error {
	n, err := m.MarshalToSizedBuffer(data)
	if err != nil {
		return errors.Wrapf(err, "encode %T", m)
	}
	if n != len(data) {
		return errors.Errorf("encode %T: size changed from %d to %d bytes", m, len(data), n)
	}
	return nil
}

// Unmarshal decodes data into v, which is reset first.
func (c *Codec) Unmarshal(data mem.BufferSlice, v any) error {
	m, ok := v.(message)
	if !ok {
		return c.unmarshalOther(data, v)
	}
	m.Reset()
	if frame, is := m.(*tikvpb.BatchCommandsResponse); is {
		if err := c.unmarshalPooled(data, m); err == nil && !slices.ContainsFunc(frame.Responses, isAliasing) {
			return nil
		}
		m.Reset()
	}

	if c.aliases(m) {
		return errors.Wrapf(m.Unmarshal(data.Materialize()), "decode %T", m)
	}
	return c.unmarshalPooled(data, m)
}

// unmarshalPooled decodes from memory that is used again afterwards.
func (c *Codec) unmarshalPooled(data mem.BufferSlice, m message) error {
	buf := data.MaterializeToBuffer(c.pool)
	defer buf.Free()
	return errors.Wrapf(m.Unmarshal(buf.ReadOnlyData()), "decode %T", m)
}
