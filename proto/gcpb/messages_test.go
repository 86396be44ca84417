package gcpb_test

import (
	"encoding/hex"
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/protoadapt"

	"github.com/flotillakv/flotilla/proto/gcpb"
)

// The runtime must keep deriving this encoding from the tags. tests/compat runs PD's own client
// against the messages.
func TestEncoding(t *testing.T) {
	b, err := proto.Marshal(protoadapt.MessageV2Of(&gcpb.BarrierRequest{
		Header: &pdpb.RequestHeader{ClusterId: 7}, Scope: &gcpb.Scope{KeyspaceID: gcpb.NullKeyspace}, ID: "b", Timestamp: 9, TTLSeconds: 1,
	}))
	require.NoError(t, err)
	require.Equal(t, "0a020807"+"120608ffffffff0f"+"1a0162"+"2009"+"2801", hex.EncodeToString(b))
}

// A request that decodes means the same after it was encoded again.
func FuzzRequests(f *testing.F) {
	f.Add([]byte("\x0a\x02\x08\x07\x12\x02\x12\x00\x1a\x01b\x20\x09"))
	f.Fuzz(func(t *testing.T, data []byte) {
		gcpb.CollectPointOf(data)
		for _, m := range []protoadapt.MessageV1{
			new(gcpb.AdvanceRequest), new(gcpb.BarrierRequest), new(gcpb.GlobalBarrierRequest), new(gcpb.StateRequest), new(gcpb.AllStatesRequest),
		} {
			first := protoadapt.MessageV2Of(m)
			if proto.Unmarshal(data, first) != nil {
				continue
			}
			encoded, err := proto.Marshal(first)
			require.NoError(t, err)
			second := first.ProtoReflect().New().Interface()
			require.NoError(t, proto.Unmarshal(encoded, second))
			require.True(t, proto.Equal(first, second))
		}
	})
}
