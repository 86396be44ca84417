package grpcapi

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/flotillakv/flotilla/gateway/internal/core"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/proto/gatewaypb"
)

func TestLongListsAreNotDecoded(t *testing.T) {
	emptyOperation := []byte{3<<3 | 2, 0}
	var request gatewaypb.BatchRequest
	require.ErrorContains(t, decode(bytes.Repeat(emptyOperation, 3_000_000), &request), "more than 10000 operations")
	require.Zero(t, len(request.Operations))
	require.NoError(t, decode(bytes.Repeat(emptyOperation, core.MaxOperations), &request))
}

// A new method needs a handler, and countElements would miss a nested list.
func TestEveryMethodIsServedAndHasFlatLists(t *testing.T) {
	methods, served := gatewaypb.File_proto_gatewaypb_gateway_proto.Services().Get(0).Methods(), new(Server).describe().Streams
	require.Len(t, served, methods.Len())
	for i, stream := range served {
		require.EqualValues(t, methods.Get(i).Name(), stream.StreamName)
		fields := methods.Get(i).Input().Fields()
		for j := range fields.Len() {
			requireNoLists(t, fields.Get(j).Message())
		}
	}
}

func requireNoLists(t *testing.T, m protoreflect.MessageDescriptor) {
	for i := 0; m != nil && i < m.Fields().Len(); i++ {
		field := m.Fields().Get(i)
		require.False(t, field.IsList(), field.FullName())
		requireNoLists(t, field.Message())
	}
}

// FuzzDecode checks that the decoder never makes more elements than were counted, even if it fails.
func FuzzDecode(f *testing.F) {
	f.Add([]byte("\x1a\x00\x22\x05\x08\x02\x12\x01k\x2a\x00"))
	f.Add([]byte("\x7b\x1a\x00\x7c\x9a\x00\x00\xff"))
	f.Fuzz(func(t *testing.T, data []byte) {
		var r gatewaypb.TxnRequest
		if err := decode(data, &r); err != nil {
			require.Equal(t, errcode.InvalidRequest, core.Describe(err).Code)
		}
		require.LessOrEqual(t, len(r.Conditions)+len(r.Success)+len(r.Failure), countElements(data, &r))
	})
}
