package etcdapi

import (
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

// sharedBytes is the size from which the watchers of a value send it without a copy. A write would
// otherwise cause a burst of copies, one for each watcher, which delays every application.
const sharedBytes = 32 << 10

// These are the numbers of fields in etcd's messages.
const (
	responseEvents       = 11
	eventKv, eventPrevKv = 2, 3
	keyValueValue        = 5
)

// encodeParts returns the encoding of a message in parts, which may share memory with its values.
// REQUIRES: size is the result of proto.Size, which has cached the sizes.
func encodeParts(m proto.Message, size int) ([][]byte, error) {
	if r, is := m.(*pb.WatchResponse); is && slices.ContainsFunc(r.Events, hasLargeValue) {
		var e eventEncoder
		if e.addResponse(r); e.err == nil && e.size() == size { // or etcd has added a field
			return append(e.parts, e.tail), nil
		}
	}

	data, err := proto.MarshalOptions{UseCachedSize: true}.Marshal(m)
	return [][]byte{data}, err
}

func hasLargeValue(e *mvccpb.Event) bool {
	return max(len(e.Kv.GetValue()), len(e.PrevKv.GetValue())) >= sharedBytes
}

// eventEncoder produces the same bytes as proto.Marshal.
type eventEncoder struct {
	parts [][]byte
	tail  []byte // follows the parts
	err   error
}

func (e *eventEncoder) size() int {
	n := len(e.tail)
	for _, part := range e.parts {
		n += len(part)
	}
	return n
}

func (e *eventEncoder) addFields(m proto.Message) {
	if e.err == nil {
		e.tail, e.err = proto.MarshalOptions{}.MarshalAppend(e.tail, m)
	}
}

func (e *eventEncoder) beginField(number protowire.Number, size int) {
	e.tail = protowire.AppendVarint(protowire.AppendTag(e.tail, number, protowire.BytesType), uint64(size))
}

func (e *eventEncoder) addResponse(r *pb.WatchResponse) {
	e.addFields(&pb.WatchResponse{Header: r.Header, WatchId: r.WatchId, Fragment: r.Fragment})
	for _, event := range r.Events {
		e.beginField(responseEvents, proto.Size(event))
		e.addFields(&mvccpb.Event{Type: event.Type})
		e.addKeyValue(eventKv, event.Kv)
		e.addKeyValue(eventPrevKv, event.PrevKv)
	}
}

func (e *eventEncoder) addKeyValue(number protowire.Number, kv *mvccpb.KeyValue) {
	if kv == nil {
		return
	}

	e.beginField(number, proto.Size(kv))
	if len(kv.Value) < sharedBytes {
		e.addFields(kv)
		return
	}

	e.addFields(&mvccpb.KeyValue{Key: kv.Key, CreateRevision: kv.CreateRevision, ModRevision: kv.ModRevision, Version: kv.Version})
	e.beginField(keyValueValue, len(kv.Value))
	e.parts, e.tail = append(e.parts, e.tail, kv.Value), nil
	e.addFields(&mvccpb.KeyValue{Lease: kv.Lease})
}
