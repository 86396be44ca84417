package grpcapi

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
)

// eagerStream writes every message at once.
type eagerStream struct{ grpc.ServerStream }

func (eagerStream) SendMsg(m any) error {
	m.(mem.BufferSlice).Free()
	return nil
}

func TestSendLargeFollowsEveryPiece(t *testing.T) {
	for size, want := range map[int]int{0: 0, 2: 0, piece + 1: 0, 16 << 20: 1, 40<<20 + 1: 2} {
		advances := 0
		to := Client{Patience: time.Hour, Stalled: func() {}, Advanced: func() { advances++ }}
		require.NoError(t, SendLarge(t.Context(), eagerStream{}, to, make([]byte, size)))
		require.Equal(t, want, advances, "with %d bytes", size)
	}
}
