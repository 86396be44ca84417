package etcdapi

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"
)

func TestValuesOfLongListsAreNotCopied(t *testing.T) {
	value := bytes.Repeat([]byte("v"), sharedListBytes)
	list := &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: 300}, More: true, Count: 1 << 40}
	for i := range int64(longListBytes / sharedListBytes) {
		list.Kvs = append(list.Kvs,
			&mvccpb.KeyValue{Key: []byte("k"), CreateRevision: i, ModRevision: i << 20, Version: 4, Value: value, Lease: -i},
			&mvccpb.KeyValue{Key: []byte("short"), Value: value[:i%3]})
	}

	for _, response := range []proto.Message{list, &pb.RangeStreamResponse{RangeResponse: list}} {
		want, err := proto.Marshal(response)
		require.NoError(t, err)
		parts, err := encodeParts(response, proto.Size(response))
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, slices.Concat(parts...)))

		copied := func(part []byte) bool { return len(part) == 0 || &part[0] != &value[0] }
		require.Len(t, slices.DeleteFunc(parts, copied), len(list.Kvs)/2)
	}
}

func TestLargeValuesOfEventsAreNotCopied(t *testing.T) {
	large := bytes.Repeat([]byte("v"), sharedBytes)
	kv := func(value []byte, lease int64) *mvccpb.KeyValue {
		return &mvccpb.KeyValue{Key: []byte("k"), CreateRevision: 2, ModRevision: 300, Version: 4, Value: value, Lease: lease}
	}
	events := []*mvccpb.Event{
		{Kv: kv(large, -5), PrevKv: kv([]byte("small"), 6)},
		{Kv: kv(nil, 0)},
		{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: []byte("k")}, PrevKv: kv(large, 0)},
	}

	for _, c := range []struct {
		response *pb.WatchResponse
		shared   int
	}{
		{&pb.WatchResponse{Header: &pb.ResponseHeader{Revision: 300}, WatchId: 7, Fragment: true, Events: events}, 2},
		{&pb.WatchResponse{Events: events[:1]}, 1},
		{&pb.WatchResponse{Events: events[1:2]}, 0},
		{&pb.WatchResponse{Created: true, Events: events}, 0}, // it has a field that the encoder does not know
	} {
		want, err := proto.Marshal(c.response)
		require.NoError(t, err)
		parts, err := encodeParts(c.response, proto.Size(c.response))
		require.NoError(t, err)
		require.True(t, bytes.Equal(want, slices.Concat(parts...)))

		copied := func(part []byte) bool { return len(part) == 0 || &part[0] != &large[0] }
		require.Len(t, slices.DeleteFunc(parts, copied), c.shared)
	}
}
