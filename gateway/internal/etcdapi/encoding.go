package etcdapi

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

const (
	// sharedBytes is the size from which the watchers of a value send it without a copy. A write would
	// otherwise cause a burst of copies, one for each watcher, which delays every application.
	sharedBytes = 4 << 10

	// A list of at least longListBytes sends its values from sharedListBytes on without a copy. New memory
	// for a second copy of the list costs more than encrypting it.
	longListBytes   = 256 << 10
	sharedListBytes = 1 << 10
)

// These are the numbers of fields in etcd's messages.
const (
	responseEvents       = 11
	eventKv, eventPrevKv = 2, 3
	responseKvs          = 2
	streamResponse       = 1

	keyValueKey, keyValueCreated, keyValueModified, keyValueVersion, keyValueValue, keyValueLease = 1, 2, 3, 4, 5, 6
)

// encodeParts returns the encoding of a message in parts, which may share memory with its values.
// REQUIRES: size is the result of proto.Size, which has cached the sizes.
func encodeParts(m proto.Message, size int) ([][]byte, error) {
	var e partEncoder
	switch r := m.(type) {
	case *pb.WatchResponse:
		if slices.ContainsFunc(r.Events, hasLargeValue) {
			e.addEvents(r)
		}
	case *pb.RangeResponse:
		if size >= longListBytes {
			e.addList(r, size)
		}
	case *pb.RangeStreamResponse:
		if size >= longListBytes {
			e.beginField(streamResponse, proto.MarshalOptions{UseCachedSize: true}.Size(r.RangeResponse))
			e.addList(r.RangeResponse, size)
		}
	}
	if e.shared > 0 && e.err == nil && e.size() == size { // or etcd has added a field
		return append(e.parts, e.tail), nil
	}

	data, err := proto.MarshalOptions{UseCachedSize: true}.Marshal(m)
	return [][]byte{data}, err
}

func hasLargeValue(e *mvccpb.Event) bool {
	return max(len(e.Kv.GetValue()), len(e.PrevKv.GetValue())) >= sharedBytes
}

// partEncoder produces the same bytes as proto.Marshal.
type partEncoder struct {
	shared int // the size from which a value becomes a part
	parts  [][]byte
	tail   []byte // follows the parts
	err    error
}

func (e *partEncoder) size() int {
	n := len(e.tail)
	for _, part := range e.parts {
		n += len(part)
	}
	return n
}

func (e *partEncoder) addFields(m proto.Message) {
	if e.err == nil {
		e.tail, e.err = proto.MarshalOptions{}.MarshalAppend(e.tail, m)
	}
}

func (e *partEncoder) beginField(number protowire.Number, size int) {
	e.tail = protowire.AppendVarint(protowire.AppendTag(e.tail, number, protowire.BytesType), uint64(size))
}

func (e *partEncoder) addNumber(number protowire.Number, n int64) {
	if n != 0 {
		e.tail = protowire.AppendVarint(protowire.AppendTag(e.tail, number, protowire.VarintType), uint64(n))
	}
}

func (e *partEncoder) addBytes(number protowire.Number, data []byte) {
	if len(data) == 0 {
		return
	}

	e.beginField(number, len(data))
	if len(data) < e.shared {
		e.tail = append(e.tail, data...)
	} else {
		e.parts, e.tail = append(e.parts, e.tail, data), e.tail[len(e.tail):]
	}
}

func (e *partEncoder) addEvents(r *pb.WatchResponse) {
	e.shared = sharedBytes
	e.addFields(&pb.WatchResponse{Header: r.Header, WatchId: r.WatchId, Fragment: r.Fragment})
	for _, event := range r.Events {
		e.beginField(responseEvents, proto.Size(event))
		e.addFields(&mvccpb.Event{Type: event.Type})
		e.addKeyValue(eventKv, event.Kv)
		e.addKeyValue(eventPrevKv, event.PrevKv)
	}
}

// addList takes the size of the whole message.
func (e *partEncoder) addList(r *pb.RangeResponse, size int) {
	e.shared = sharedListBytes
	for _, kv := range r.Kvs {
		if len(kv.Value) >= e.shared {
			size -= len(kv.Value)
		}
	}
	e.tail = slices.Grow(e.tail, size)

	e.addFields(&pb.RangeResponse{Header: r.Header})
	for _, kv := range r.Kvs {
		e.addKeyValue(responseKvs, kv)
	}
	e.addFields(&pb.RangeResponse{More: r.More, Count: r.Count})
}

func (e *partEncoder) addKeyValue(number protowire.Number, kv *mvccpb.KeyValue) {
	if kv == nil {
		return
	}

	e.beginField(number, proto.MarshalOptions{UseCachedSize: true}.Size(kv))
	e.addBytes(keyValueKey, kv.Key)
	e.addNumber(keyValueCreated, kv.CreateRevision)
	e.addNumber(keyValueModified, kv.ModRevision)
	e.addNumber(keyValueVersion, kv.Version)
	e.addBytes(keyValueValue, kv.Value)
	e.addNumber(keyValueLease, kv.Lease)
}
