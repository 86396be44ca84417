package codec

import (
	"github.com/pkg/errors"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"
)

// Messages without kvproto's generated methods go to the protobuf library. The codec that is
// registered with gRPC would not do: a program may replace it by one of another interface.

func (c *Codec) marshalOther(v any) (mem.BufferSlice, error) {
	if encoded, is := v.(mem.BufferSlice); is {
		return encoded, nil
	}
	m, err := protobufOf(v)
	if err != nil {
		return nil, err
	}

	size := proto.Size(m)
	var data []byte
	pooled := !mem.IsBelowBufferPoolingThreshold(size) && size < largeMessage
	if pooled {
		data = (*c.pool.Get(size))[:0]
	}
	if data, err = (proto.MarshalOptions{UseCachedSize: true}).MarshalAppend(data, m); err != nil {
		return nil, errors.Wrapf(err, "encode %T", v)
	}
	if pooled {
		return mem.BufferSlice{mem.NewBuffer(&data, c.pool)}, nil
	}
	return mem.BufferSlice{mem.SliceBuffer(data)}, nil
}

func (c *Codec) unmarshalOther(data mem.BufferSlice, v any) error {
	m, err := protobufOf(v)
	if err != nil {
		return err
	}
	buf := data.MaterializeToBuffer(c.pool)
	defer buf.Free()
	return errors.Wrapf(proto.Unmarshal(buf.ReadOnlyData(), m), "decode %T", v)
}

func protobufOf(v any) (proto.Message, error) {
	switch m := v.(type) {
	case proto.Message:
		return m, nil
	case protoadapt.MessageV1:
		return protoadapt.MessageV2Of(m), nil
	}
	return nil, errors.Errorf("%T is not a protobuf message", v)
}
