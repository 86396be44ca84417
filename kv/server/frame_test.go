package server

import (
	"bytes"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
)

// generated makes of a frame what the generated code would have decoded.
func (f *frame) generated() *tikvpb.BatchCommandsRequest {
	out := &tikvpb.BatchCommandsRequest{RequestIds: f.ids}
	for i := range f.commands {
		c, e := &f.commands[i], &f.commands[i].single.entry
		r := c.other
		switch c.kind {
		case singleGet:
			r = &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawGet{
				RawGet: &kvrpcpb.RawGetRequest{Context: c.context, Key: e.Key, Cf: c.single.cf},
			}}
		case singlePut:
			r = &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawPut{
				RawPut: &kvrpcpb.RawPutRequest{Context: c.context, Key: e.Key, Value: e.Value, Cf: c.single.cf, Ttl: e.TTL, ForCas: c.forCAS},
			}}
		case singleTxnGet:
			r = &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_Get{
				Get: &kvrpcpb.GetRequest{Context: c.context, Key: e.Key, Version: c.single.at, NeedCommitTs: c.commits},
			}}
		case singleDelete:
			r = &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_RawDelete{
				RawDelete: &kvrpcpb.RawDeleteRequest{Context: c.context, Key: e.Key, Cf: c.single.cf, ForCas: c.forCAS},
			}}
		}
		out.Requests = append(out.Requests, r)
	}
	return out
}

func wrapped(cmd any) *tikvpb.BatchCommandsRequest_Request {
	r := new(tikvpb.BatchCommandsRequest_Request)
	switch c := cmd.(type) {
	case *kvrpcpb.RawGetRequest:
		r.Cmd = &tikvpb.BatchCommandsRequest_Request_RawGet{RawGet: c}
	case *kvrpcpb.RawPutRequest:
		r.Cmd = &tikvpb.BatchCommandsRequest_Request_RawPut{RawPut: c}
	case *kvrpcpb.RawDeleteRequest:
		r.Cmd = &tikvpb.BatchCommandsRequest_Request_RawDelete{RawDelete: c}
	case *kvrpcpb.GetRequest:
		r.Cmd = &tikvpb.BatchCommandsRequest_Request_Get{Get: c}
	case *kvrpcpb.PrewriteRequest:
		r.Cmd = &tikvpb.BatchCommandsRequest_Request_Prewrite{Prewrite: c}
	case *kvrpcpb.CommitRequest:
		r.Cmd = &tikvpb.BatchCommandsRequest_Request_Commit{Commit: c}
	case *kvrpcpb.RawScanRequest:
		r.Cmd = &tikvpb.BatchCommandsRequest_Request_RawScan{RawScan: c}
	}
	return r
}

func sampleFrame() *tikvpb.BatchCommandsRequest {
	c := &kvrpcpb.Context{RegionId: 7, RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 2}, Peer: &metapb.Peer{Id: 8, StoreId: 1}}
	other := &kvrpcpb.Context{RegionId: 9, RequestSource: "test"}
	k, v := []byte("key"), []byte("value")
	return &tikvpb.BatchCommandsRequest{
		RequestIds: []uint64{1, 2, 3, 1 << 60, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15},
		Requests: []*tikvpb.BatchCommandsRequest_Request{
			wrapped(&kvrpcpb.RawGetRequest{Context: c, Key: k}),
			wrapped(&kvrpcpb.RawGetRequest{Context: c, Key: k, Cf: "default"}),
			wrapped(&kvrpcpb.RawPutRequest{Context: other, Key: k, Value: v, Ttl: 1 << 50, Cf: "x"}),
			wrapped(&kvrpcpb.RawPutRequest{Context: c, Key: k}),
			wrapped(&kvrpcpb.RawPutRequest{Context: c, Key: k, Value: v, ForCas: true}),
			wrapped(&kvrpcpb.RawDeleteRequest{Context: c, Key: k}),
			wrapped(&kvrpcpb.RawDeleteRequest{Key: k, ForCas: true}),
			wrapped(&kvrpcpb.RawScanRequest{Context: c, StartKey: k, Limit: 3}),
			wrapped(&kvrpcpb.RawGetRequest{}),
			wrapped(&kvrpcpb.RawDeleteRequest{}),
			wrapped(&kvrpcpb.GetRequest{Context: c, Key: k, Version: 1 << 60, NeedCommitTs: true}),
			wrapped(&kvrpcpb.GetRequest{Key: k}),
			wrapped(&kvrpcpb.PrewriteRequest{Context: c, Mutations: []*kvrpcpb.Mutation{{Key: k, Value: v}}, TryOnePc: true}),
			wrapped(&kvrpcpb.CommitRequest{Context: c, Keys: [][]byte{k}, StartVersion: 1, CommitVersion: 2}),
			wrapped(&kvrpcpb.CommitRequest{Keys: [][]byte{k}}),
		},
	}
}

// Decoded by hand is what the generated code decodes.
func TestFrameIsDecodedAlike(t *testing.T) {
	want := sampleFrame()
	data, err := want.Marshal()
	require.NoError(t, err)
	f := new(frame)
	require.NoError(t, f.Unmarshal(data))
	again, err := f.generated().Marshal()
	require.NoError(t, err)
	require.Equal(t, data, again)

	var kinds []singleKind
	for i := range f.commands {
		kinds = append(kinds, f.commands[i].kind)
	}
	require.Equal(t, []singleKind{
		singleGet, singleGet, singlePut, singlePut, singlePut, singleDelete, singleDelete, notSingle, singleGet, singleDelete, singleTxnGet, singleTxnGet,
		notSingle, notSingle, notSingle,
	}, kinds)
	require.Same(t, f.commands[12].other.GetPrewrite().Context, f.commands[13].other.GetCommit().Context)
	require.Same(t, f.commands[0].context, f.commands[1].context)
	require.NotSame(t, f.commands[1].context, f.commands[2].context)
}

func TestFrameDecodingAllocatesLittle(t *testing.T) {
	frame32 := &tikvpb.BatchCommandsRequest{}
	for i := range 32 {
		frame32.RequestIds = append(frame32.RequestIds, uint64(i))
		frame32.Requests = append(frame32.Requests, sampleFrame().Requests[0])
	}
	data, err := frame32.Marshal()
	require.NoError(t, err)
	allocations := testing.AllocsPerRun(10, func() {
		if err := new(frame).Unmarshal(data); err != nil {
			t.Fatal(err)
		}
	})
	require.Less(t, allocations, 25.0, "less than one for each command")
}

// Whatever the bytes: what both ways take for a frame says the same to both,
// and the generated code's own bytes are a frame to both. (About bytes that no
// encoder makes each is stricter than the other somewhere.)
func FuzzFrame(f *testing.F) {
	data, err := sampleFrame().Marshal()
	require.NoError(f, err)
	f.Add(data)
	for _, r := range sampleFrame().Requests {
		one := &tikvpb.BatchCommandsRequest{Requests: []*tikvpb.BatchCommandsRequest_Request{r}, RequestIds: []uint64{300}}
		data, err := one.Marshal()
		require.NoError(f, err)
		f.Add(data)
	}
	f.Add([]byte{0x10, 0x05, 0x0a, 0x00, 0x0a, 0x02, 0x6a, 0x00})
	f.Fuzz(func(t *testing.T, data []byte) {
		var theirs tikvpb.BatchCommandsRequest
		theirErr, ours := theirs.Unmarshal(bytes.Clone(data)), new(frame)
		ourErr := ours.Unmarshal(data)
		if theirErr != nil {
			return
		}
		theirs.XXX_unrecognized = nil // of the frame itself: nothing we could do with it
		want, err := theirs.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		if ourErr == nil {
			requireGenerated(t, want, ours)
		}
		canonical := new(frame)
		if err := canonical.Unmarshal(want); err != nil {
			t.Fatalf("%x is refused: %v", want, err)
		}
		requireGenerated(t, want, canonical)
	})
}

func requireGenerated(t *testing.T, want []byte, f *frame) {
	t.Helper()
	got, err := f.generated().Marshal()
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(want, got) {
		t.Fatalf("generated %x\nby hand   %x", want, got)
	}
}
