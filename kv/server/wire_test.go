package server_test

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"sync"
	"testing"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/server"
)

// warnings is a log that keeps the warnings and errors.
type warnings struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (w *warnings) attach(o *server.Options) {
	o.Logger = slog.New(slog.NewTextHandler(w, &slog.HandlerOptions{Level: slog.LevelWarn}))
}

func (w *warnings) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.Write(p)
}

func (w *warnings) String() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.text.String()
}

// With the versions in go.mod, every method has a policy, and a frame is read while it arrives.
func TestPinnedLibrariesCauseNoWarning(t *testing.T) {
	var log warnings
	start(t, log.attach).open(t).call(getCmd("a"))
	require.Empty(t, log.String())
}

// promisedStream has a transport stream with only the methods that gRPC promises.
type promisedStream struct{ grpc.ServerStream }

func (s promisedStream) Context() context.Context {
	ctx := s.ServerStream.Context()
	return grpc.NewContextWithServerTransportStream(ctx, struct{ grpc.ServerTransportStream }{grpc.ServerTransportStreamFromContext(ctx)})
}

func TestStreamsNeedOnlyWhatGRPCPromises(t *testing.T) {
	var log warnings
	r := start(t, func(o *server.Options) {
		log.attach(o)
		o.Limits = server.Limits{PartBytes: 1 << 20, MessageBytes: 8 << 20}
	}, grpc.ChainStreamInterceptor(func(srv any, s grpc.ServerStream, _ *grpc.StreamServerInfo, serve grpc.StreamHandler) error {
		return serve(srv, promisedStream{s})
	}))
	for _, options := range [][]grpc.CallOption{nil, {grpc.UseCompressor(gzip.Name)}} {
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		stream, err := r.BatchCommands(ctx, options...)
		require.NoError(t, err)
		l := &lane{Tikv_BatchCommandsClient: stream, t: t, next: 1}
		l.send() // an empty message
		l.call(putCmd("a", "1"))
		for _, a := range l.collectAll(puts(5, 700<<10)...) {
			require.Nil(t, a.GetRawPut().RegionError)
		}
		require.Equal(t, "1", string(l.call(getCmd("a")).GetRawGet().Value))
		require.Len(t, l.call(getCmd("4")).GetRawGet().Value, 700<<10)
		require.NoError(t, l.CloseSend())
		_, err = l.Recv()
		require.Equal(t, io.EOF, err)
	}
	l := r.open(t)
	l.send(puts(2, 5<<20)...)
	_, err := l.Recv()
	require.Equal(t, codes.ResourceExhausted, status.Code(err))
	require.Equal(t, 1, bytes.Count([]byte(log.String()), []byte("level=WARN")), "one warning for all streams")
}

// A newer gRPC may add methods to its health service, and a newer kvproto to the store's.
func TestUnknownMethodsDoNotPreventTheStart(t *testing.T) {
	var log warnings
	var o server.Options
	log.attach(&o)
	s := server.New(o)
	defer s.Close()
	g := grpc.NewServer()
	defer g.Stop()
	pdpb.RegisterPDServer(g, new(pdpb.UnimplementedPDServer))
	s.Register(g)
	require.Contains(t, log.String(), "/pdpb.PD/GetMembers")
}
