package network

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/peer"
)

func TestConnectionsLeaveRoomForFiles(t *testing.T) {
	for _, c := range []struct {
		what  string
		state descriptors
		want  int
	}{
		{"no limit", descriptors{0, 100, 1 << 20}, 0},
		{"half of a small limit", descriptors{200, 10, 100}, 0},
		{"one above it", descriptors{200, 10, 101}, 1},
		{"many files", descriptors{1024, 600, 200}, 32},
		{"some stay when files have taken all", descriptors{1024, 1000, 64}, 0},
		{"and no more", descriptors{1024, 1000, 70}, 6},
		{"a large limit", descriptors{1 << 20, 5000, 500_000}, 0},
		{"a hundredth of very many", descriptors{1 << 20, 5000, 785_409}, 7854},
	} {
		require.Equal(t, c.want, c.state.surplus(), c.what)
	}
}

// Silent clients take all that they can get. One that speaks stays, and a new one gets in.
func TestSilentConnectionsAreClosedFirst(t *testing.T) {
	const limit = 80 // so 40 connections
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	var log bytes.Buffer
	k := newKeeper(func() int { return limit }, func() int { return 20 })
	l := k.listen(inner, slog.New(slog.NewTextHandler(&log, nil)))
	defer l.Close()
	accepted := make(chan net.Conn)
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			accepted <- c
		}
	}()
	dial := func() (ours, theirs net.Conn) {
		ours, err := net.Dial("tcp", l.Addr().String())
		require.NoError(t, err)
		t.Cleanup(func() { ours.Close() })
		return ours, <-accepted
	}
	speak := func(from, to net.Conn) {
		t.Helper()
		require.NoError(t, to.SetReadDeadline(time.Now().Add(10*time.Second)))
		_, err := from.Write([]byte("x"))
		require.NoError(t, err)
		_, err = to.Read(make([]byte, 1))
		require.NoError(t, err)
	}
	talker, heard := dial()
	store, theirs := dial()
	KeepMember(theirs.RemoteAddr())
	silent, _ := dial()
	for range 3 * limit {
		speak(talker, heard)
		ours, theirs := dial()
		speak(ours, theirs)
	}
	speak(talker, heard)
	speak(store, theirs)
	require.NoError(t, silent.SetReadDeadline(time.Now().Add(10*time.Second)))
	_, err = silent.Read(make([]byte, 1))
	require.Error(t, err)
	require.NotErrorIs(t, err, os.ErrDeadlineExceeded, "the silent connection is open")
	k.mu.Lock()
	defer k.mu.Unlock()
	require.Len(t, k.conns, limit/2)
	require.Equal(t, 1, bytes.Count(log.Bytes(), []byte("connections are closed")), "%s", log.String())
	require.Equal(t, 1, bytes.Count(log.Bytes(), []byte("limit for open files is low")), "%s", log.String())
}

// What a gRPC handler knows of its caller leads back to the connection.
func TestMembersAreKnownByTheirCalls(t *testing.T) {
	inner, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	k := newKeeper(func() int { return 0 }, func() int { return 0 })
	server := grpc.NewServer(grpc.UnaryInterceptor(func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		caller, _ := peer.FromContext(ctx)
		KeepMember(caller.Addr)
		return next(ctx, req)
	}))
	grpc_health_v1.RegisterHealthServer(server, health.NewServer())
	go server.Serve(k.listen(inner, slog.New(slog.DiscardHandler)))
	defer server.Stop()
	conn, err := Dial(inner.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	require.NoError(t, err)
	defer conn.Close()
	_, err = grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
	require.NoError(t, err)
	k.mu.Lock()
	defer k.mu.Unlock()
	require.Len(t, k.conns, 1)
	for c := range k.conns {
		require.True(t, c.member.Load())
	}
}
