package codec

import (
	"bytes"
	"flag"
	"math/rand/v2"
	"reflect"
	"runtime"
	"testing"

	"github.com/pingcap/kvproto/pkg/coprocessor"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/mem"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
)

var seed = flag.Uint64("seed", 0, "seed of the random tests; 0 draws one")

func newRand(t testing.TB) *rand.Rand {
	s := *seed
	if s == 0 {
		s = rand.Uint64()
	}
	t.Logf("seed %d", s)
	return rand.New(rand.NewPCG(s, 1))
}

// roots are messages that between them reach all that travels on our hot paths.
func roots() []message {
	return []message{
		&tikvpb.BatchCommandsRequest{}, &tikvpb.BatchCommandsResponse{}, &tikvpb.BatchRaftMessage{},
		&raft_serverpb.RaftMessage{}, &kvrpcpb.RawGetRequest{}, &kvrpcpb.RawScanResponse{},
		&kvrpcpb.PrewriteRequest{}, &metapb.Region{}, &pdpb.TsoResponse{}, &pdpb.RegionHeartbeatRequest{},
		&coprocessor.Response{}, &kvrpcpb.RawGetResponse{},
	}
}

// Bytes are those of gRPC's own codec, and each decodes what the other wrote.
func TestRoundTripAgreesWithGRPC(t *testing.T) {
	rng := newRand(t)
	ours, theirs := New(), encoding.GetCodecV2(proto.Name)
	for _, root := range roots() {
		for range 50 {
			m := reflect.New(reflect.TypeOf(root).Elem()).Interface().(message)
			fill(rng, reflect.ValueOf(m).Elem(), 0)

			a, err := ours.Marshal(m)
			require.NoError(t, err)
			b, err := theirs.Marshal(m)
			require.NoError(t, err)
			require.Equal(t, len(b.Materialize()), len(a.Materialize()))

			got := reflect.New(reflect.TypeOf(root).Elem()).Interface().(message)
			require.NoError(t, ours.Unmarshal(b, got))
			again, err := ours.Marshal(got)
			require.NoError(t, err)
			require.Equal(t, a.Materialize(), again.Materialize())

			other := reflect.New(reflect.TypeOf(root).Elem()).Interface().(message)
			require.NoError(t, theirs.Unmarshal(a, other))
			require.Equal(t, m.Size(), other.Size())
			a.Free()
			b.Free()
			again.Free()
		}
	}
}

// fill sets every field of a message to something, a few levels deep.
func fill(rng *rand.Rand, v reflect.Value, depth int) {
	switch v.Kind() {
	case reflect.Bool:
		v.SetBool(rng.IntN(2) == 0)
	case reflect.Int32, reflect.Int64:
		v.SetInt(int64(rng.Int32N(100)))
	case reflect.Uint32, reflect.Uint64:
		v.SetUint(uint64(rng.Uint32()))
	case reflect.Float32, reflect.Float64:
		v.SetFloat(rng.Float64())
	case reflect.String:
		v.SetString(string(rune('a' + rng.IntN(26))))
	case reflect.Slice:
		if v.Type().Elem().Kind() == reflect.Uint8 {
			b := make([]byte, 1+rng.IntN(2000))
			for i := range b {
				b[i] = byte(rng.Uint32())
			}
			v.SetBytes(b)
			return
		}
		if depth > 5 {
			return
		}
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		for i := range 2 {
			fill(rng, v.Index(i), depth+1)
		}
	case reflect.Pointer:
		if depth > 5 && !v.IsNil() {
			return
		}
		v.Set(reflect.New(v.Type().Elem()))
		if depth > 5 { // the leaf of a list must not be nil; it may be empty
			return
		}
		fill(rng, v.Elem(), depth+1)
		if o, ok := v.Interface().(interface{ XXX_OneofWrappers() []any }); ok {
			setOneof(rng, v.Elem(), o.XXX_OneofWrappers(), depth)
		}
	case reflect.Struct:
		for i := range v.NumField() {
			f := v.Type().Field(i)
			if f.Tag.Get("protobuf") != "" {
				fill(rng, v.Field(i), depth)
			}
		}
	}
}

func setOneof(rng *rand.Rand, v reflect.Value, wrappers []any, depth int) {
	w := reflect.New(reflect.TypeOf(wrappers[rng.IntN(len(wrappers))]).Elem())
	fill(rng, w.Elem(), depth+1)
	for i := range v.NumField() {
		if v.Field(i).Kind() == reflect.Interface {
			v.Field(i).Set(w)
		}
	}
}

// A decoded message must not change when gRPC uses its buffers again.
func TestDecodedMessageOwnsItsBytes(t *testing.T) {
	rng := newRand(t)
	c := New()
	for _, root := range roots() {
		m := reflect.New(reflect.TypeOf(root).Elem()).Interface().(message)
		fill(rng, reflect.ValueOf(m).Elem(), 0)
		buf, err := c.Marshal(m)
		require.NoError(t, err)
		want := buf.Materialize()
		for _, parts := range []int{1, 3} {
			wire := bytes.Clone(want)
			var data mem.BufferSlice
			for i := range parts {
				data = append(data, mem.SliceBuffer(wire[len(wire)*i/parts:len(wire)*(i+1)/parts]))
			}
			got := reflect.New(reflect.TypeOf(root).Elem()).Interface().(message)
			require.NoError(t, c.Unmarshal(data, got))
			for i := range wire {
				wire[i] = 0xff
			}
			again, err := c.Marshal(got)
			require.NoError(t, err)
			require.Equal(t, want, again.Materialize(), "%T in %d parts", m, parts)
		}
	}
}

func TestAliasingTypes(t *testing.T) {
	c := New()
	for _, m := range []message{&coprocessor.Response{}, &tikvpb.BatchCommandsResponse{}, &kvrpcpb.TiFlashSystemTableResponse{}, &coprocessor.BatchResponse{}} {
		require.True(t, c.aliases(m), "%T", m)
	}
	for _, m := range []message{&tikvpb.BatchCommandsRequest{}, &tikvpb.BatchRaftMessage{}} {
		require.False(t, c.aliases(m), "%T", m)
		require.False(t, reachesShared(reflect.TypeOf(m), make(map[reflect.Type]bool)), "the short cut is wrong for %T", m)
	}
	require.False(t, c.aliases(&kvrpcpb.RawGetRequest{}))

	for _, kind := range new(tikvpb.BatchCommandsResponse_Response).XXX_OneofWrappers() {
		_, known := kind.(*tikvpb.BatchCommandsResponse_Response_Coprocessor)
		require.Equal(t, known, reachesShared(reflect.TypeOf(kind), make(map[reflect.Type]bool)), "isAliasing is wrong for %T", kind)
	}
}

// A pool with few sizes hands out buffers many times as large, and clears them each time.
func TestBuffersAreLittleLargerThanMessages(t *testing.T) {
	for size := 2 << 10; size < 1<<20; size *= 3 {
		data, err := New().Marshal(&kvrpcpb.RawPutRequest{Value: make([]byte, size)})
		require.NoError(t, err)
		require.Less(t, cap(data[0].ReadOnlyData()), 2*data.Len())
		data.Free()
	}
}

func TestUnmarshalResets(t *testing.T) {
	m := &kvrpcpb.RawGetRequest{Key: []byte("old"), Cf: "old"}
	require.NoError(t, New().Unmarshal(nil, m))
	require.Empty(t, m.Key)
	require.Empty(t, m.Cf)
}

func TestNilAndForeignMessages(t *testing.T) {
	c := New()
	data, err := c.Marshal((*kvrpcpb.RawGetRequest)(nil))
	require.NoError(t, err)
	require.Zero(t, data.Len())

	data, err = c.Marshal(&grpc_health_v1.HealthCheckRequest{Service: "x"})
	require.NoError(t, err)
	var back grpc_health_v1.HealthCheckRequest
	require.NoError(t, c.Unmarshal(data, &back))
	require.Equal(t, "x", back.Service)

	_, err = c.Marshal(42)
	require.Error(t, err)
	require.Error(t, c.Unmarshal(nil, new(int)))
}

func FuzzUnmarshal(f *testing.F) {
	c := New()
	for _, m := range roots() {
		fill(rand.New(rand.NewPCG(1, 1)), reflect.ValueOf(m).Elem(), 3)
		data, err := c.Marshal(m)
		require.NoError(f, err)
		f.Add(data.Materialize())
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		for _, m := range roots() {
			if c.Unmarshal(mem.BufferSlice{mem.SliceBuffer(data)}, m) != nil {
				continue
			}
			again, err := c.Marshal(m)
			if err != nil {
				t.Fatalf("%T decodes but does not encode: %v", m, err)
			}
			again.Free()
		}
	})
}

func BenchmarkCodec(b *testing.B) {
	m := &tikvpb.BatchRaftMessage{}
	for range 16 {
		m.Msgs = append(m.Msgs, &raft_serverpb.RaftMessage{
			RegionId: 7, FromPeer: &metapb.Peer{Id: 1, StoreId: 1}, ToPeer: &metapb.Peer{Id: 2, StoreId: 2},
			RegionEpoch: &metapb.RegionEpoch{ConfVer: 1, Version: 1}, StartKey: make([]byte, 256),
		})
	}
	for name, c := range map[string]encoding.CodecV2{"ours": New(), "grpc": encoding.GetCodecV2(proto.Name)} {
		b.Run(name+"/marshal", func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				data, err := c.Marshal(m)
				if err != nil {
					b.Fatal(err)
				}
				data.Free()
			}
		})
		data, err := c.Marshal(m)
		require.NoError(b, err)
		b.Run(name+"/unmarshal", func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := c.Unmarshal(data, new(tikvpb.BatchRaftMessage)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// Large messages count as unsent until gRPC gives their memory back, or has lost it.
func TestUnsent(t *testing.T) {
	c := New()
	large := &kvrpcpb.RawGetResponse{Value: make([]byte, 2*largeMessage)}
	sent, err := c.Marshal(large)
	require.NoError(t, err)
	_, err = c.Marshal(large) // and forgotten, as with a connection that breaks
	require.NoError(t, err)
	require.EqualValues(t, 2*large.Size(), c.Unsent())
	sent.Free()
	wait.Until(t, "the unsent bytes are released", func() bool {
		runtime.GC()
		return c.Unsent() == 0
	})

	small, err := c.Marshal(&kvrpcpb.RawGetResponse{Value: make([]byte, largeMessage/2)})
	require.NoError(t, err)
	require.Zero(t, c.Unsent())
	small.Free()
}

// oldCodec is a codec of gRPC's first interface.
type oldCodec struct{ encoding.Codec }

func (oldCodec) Name() string { return proto.Name }

// A program may replace gRPC's codec for protobuf, also by one that GetCodecV2 does not return.
func TestCodecDoesNotNeedTheRegisteredOne(t *testing.T) {
	defer encoding.RegisterCodecV2(encoding.GetCodecV2(proto.Name))
	encoding.RegisterCodec(oldCodec{})
	c := New()
	data, err := c.Marshal(&grpc_health_v1.HealthCheckRequest{Service: "s"})
	require.NoError(t, err)
	var got grpc_health_v1.HealthCheckRequest
	require.NoError(t, c.Unmarshal(data, &got))
	require.Equal(t, "s", got.Service)
	_, err = c.Marshal("text")
	require.ErrorContains(t, err, "string is not a protobuf message")
	require.ErrorContains(t, c.Unmarshal(data, new(string)), "*string is not a protobuf message")
}
