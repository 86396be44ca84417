package server_test

import (
	"context"
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/server"
)

// puts returns n commands that put large values.
func puts(n, bytes int) (commands []*tikvpb.BatchCommandsRequest_Request) {
	value := string(make([]byte, bytes))
	for i := range n {
		commands = append(commands, putCmd(fmt.Sprint(i), value))
	}
	return commands
}

// client-go puts up to 128 writes into a frame, whatever their size. Each gets its own answer;
// here the values are a byte too long.
func TestFrameAbove64MiB(t *testing.T) {
	for _, a := range start(t, nil).open(t).collectAll(puts(11, 6<<20+1)...) {
		require.Contains(t, a.GetRawPut().Error, "longer than")
	}
}

// A frame may be larger than all room for requests: its commands are in service while it arrives,
// as many as there is room for, and small requests of others beside them.
func TestLargeFrameIsServedInParts(t *testing.T) {
	var writing, most atomic.Int32
	turn := make(chan struct{})
	f := &faulty{}
	r := start(t, func(o *server.Options) {
		f.wrap(o)
		f.write = func(ctx context.Context) error {
			now := writing.Add(1)
			defer writing.Add(-1)
			for seen := most.Load(); now > seen && !most.CompareAndSwap(seen, now); seen = most.Load() {
			}
			return until(turn)(ctx)
		}
		o.Limits = server.Limits{PartBytes: 2 << 20, RequestBytes: 8 << 20, Patience: 2 * patience}
	})
	l, other := r.open(t), r.open(t)
	sent := make(chan uint64, 1)
	go func() { sent <- l.send(puts(30, 1<<20)...) }()
	turn <- struct{}{} // it has begun
	require.True(t, other.call(getCmd("x")).GetRawGet().NotFound)
	require.Less(t, r.server.RequestBytes(), int64(9<<20))
	close(turn)
	got, first := l.collect(30), <-sent
	for i := range uint64(30) {
		require.Nil(t, got[first+i].GetRawPut().RegionError)
	}
	require.LessOrEqual(t, most.Load(), int32(8))
	wait.Until(t, "the requests' memory is released", func() bool { return r.server.RequestBytes() == 0 })
}

// What finds no room for too long is answered, and so is the rest of its frame at once.
func TestLargeFrameIsRefused(t *testing.T) {
	slow := make(chan struct{})
	f := &faulty{}
	r := start(t, func(o *server.Options) {
		f.wrap(o)
		f.write = until(slow)
		o.Limits = server.Limits{PartBytes: 2 << 20, RequestBytes: 4 << 20, Patience: 20 * time.Millisecond}
	})
	l := r.open(t)
	go l.send(puts(30, 1<<20-100)...)
	refused := l.collect(26)
	for _, a := range refused {
		require.NotNil(t, a.GetRawPut().RegionError.GetServerIsBusy())
	}
	close(slow)
	for _, a := range l.collect(4) {
		require.Nil(t, a.GetRawPut().RegionError)
	}
}

// Compressed or not, with ids before, between or after the commands: each answer finds its command.
func TestIDsOfLargeFrames(t *testing.T) {
	r := start(t, func(o *server.Options) { o.Limits = server.Limits{PartBytes: 100} })
	for _, options := range [][]grpc.CallOption{nil, {grpc.UseCompressor(gzip.Name)}} {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		stream, err := r.BatchCommands(ctx, options...)
		require.NoError(t, err)
		l := &lane{Tikv_BatchCommandsClient: stream, t: t, next: 100}
		first := l.send(putCmd("a", "1"), getCmd("nothing"), emptyCmd(7, 0), putCmd("b", "2"), getCmd("nothing"))
		got := l.collect(5)
		for i, kind := range []string{"RawPut", "RawGet", "Empty", "RawPut", "RawGet"} {
			require.Equal(t, kind, kindOf(got[first+uint64(i)].Cmd))
		}
		require.NoError(t, l.Send(&tikvpb.BatchCommandsRequest{Requests: puts(3, 50), RequestIds: []uint64{1, 2, 1}}))
		_, err = l.Recv()
		require.Equal(t, codes.InvalidArgument, status.Code(err))
	}
}

// plain is a compressor that does nothing but count the readers that are in use: those of gzip
// are used again once they are closed.
type plain struct{ reading atomic.Int32 }

func (*plain) Name() string { return "plain" }

func (*plain) Compress(w io.Writer) (io.WriteCloser, error) { return unclosed{w}, nil }

func (p *plain) Decompress(r io.Reader) (io.Reader, error) {
	p.reading.Add(1)
	return plainReader{r, p}, nil
}

type unclosed struct{ io.Writer }

func (unclosed) Close() error { return nil }

type plainReader struct {
	io.Reader
	of *plain
}

func (r plainReader) Close() error { r.of.reading.Add(-1); return nil }

func TestDecompressorsAreClosed(t *testing.T) {
	p := new(plain)
	encoding.RegisterCompressor(p)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	stream, err := start(t, nil).BatchCommands(ctx, grpc.UseCompressor(p.Name()))
	require.NoError(t, err)
	l := &lane{Tikv_BatchCommandsClient: stream, t: t, next: 1}
	l.collectAll(puts(3, 10)...)
	wait.Until(t, "no read is in progress", func() bool { return p.reading.Load() == 0 })
}

// A client that goes away within a frame leaves nothing in service.
func TestLargeFrameIsCutShort(t *testing.T) {
	slow := make(chan struct{})
	f := &faulty{}
	r := start(t, func(o *server.Options) {
		f.wrap(o)
		f.write = until(slow)
		o.Limits = server.Limits{PartBytes: 2 << 20, RequestBytes: 4 << 20, Patience: 2 * patience}
	})
	ctx, cancel := context.WithCancel(t.Context())
	stream, err := r.BatchCommands(ctx)
	require.NoError(t, err)
	go func() {
		_ = stream.Send(&tikvpb.BatchCommandsRequest{Requests: puts(30, 1<<20), RequestIds: make([]uint64, 30)})
	}()
	wait.Until(t, "the requests are counted", func() bool { return r.server.RequestBytes() > 3<<20 })
	cancel()
	close(slow)
	wait.Until(t, "the requests' memory is released", func() bool { return r.server.RequestBytes() == 0 })
}

func TestMessageAboveTheLimitIsRefused(t *testing.T) {
	for _, limits := range []server.Limits{{MessageBytes: 1 << 20}, {CommandBytes: 1 << 19, PartBytes: 1 << 20}} {
		l := start(t, func(o *server.Options) { o.Limits = limits }).open(t)
		l.send(puts(2, 1<<20)...)
		_, err := l.Recv()
		require.Equal(t, codes.ResourceExhausted, status.Code(err))
	}
}

// A large frame whose end cannot be served ends the stream, also when its first parts were.
func TestABadEndOfALargeFrameEndsTheStream(t *testing.T) {
	slow := make(chan struct{})
	f := &faulty{}
	r := start(t, func(o *server.Options) {
		f.wrap(o)
		f.write = until(slow)
		o.Limits = server.Limits{PartBytes: 1 << 10, CommandBytes: 1 << 20}
	})
	l := r.open(t)
	before := l.send(putCmd("before", "v"))
	l.send(append(puts(10, 1<<10), puts(1, 2<<20)...)...)
	close(slow)
	require.Contains(t, l.collect(1), before)
	_, err := l.Recv()
	require.Equal(t, codes.ResourceExhausted, status.Code(err))
}
