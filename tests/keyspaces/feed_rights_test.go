package keyspaces

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/proto/feedpb"
)

func TestAccessIsRevokedOnAnOpenFeed(t *testing.T) {
	s := startAccessStory(t)
	watch := func(user string) (next func() error) {
		stream, err := s.As(user).Dial(s.Stores[0].Addr()).NewStream(s.ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, feedpb.Watch)
		require.NoError(t, err)
		_ = stream.SendMsg(&feedpb.WatchRequest{Raw: true, AllKeyspaces: true, Ranges: []*feedpb.Range{{}}}) // RecvMsg reports the status
		return func() error {
			var r feedpb.WatchResponse
			err := stream.RecvMsg(&r)
			if len(r.Ended) > 0 {
				_ = stream.SendMsg(&feedpb.WatchRequest{Ranges: r.Ended})
			}
			return err
		}
	}
	denied := func(next func() error, within int, text string) {
		t.Helper()
		var err error
		for ; err == nil && within > 0; within-- {
			err = next()
		}
		require.ErrorContains(t, err, text)
		require.Equal(t, codes.PermissionDenied, status.Code(err))
	}
	denied(watch("client"), 1, "flotilla access grant")
	shop, blog := watch("shop"), watch("blog")
	require.NoError(t, shop())
	require.NoError(t, blog())
	s.confirmed(s.access.Revoke(s.ctx, outsideGrant("shop")))
	denied(shop, 60, "flotilla access grant")
	s.confirmed(s.access.Revoke(s.ctx, s.certificate("blog")))
	denied(blog, 60, "is revoked")
	denied(watch("blog"), 1, "is revoked")
}
