package etcdapi

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// slowSnapshotStream takes some time for each message.
type slowSnapshotStream struct {
	grpc.ServerStream
	ctx   context.Context
	delay time.Duration
}

func (s slowSnapshotStream) Context() context.Context { return s.ctx }

func (s slowSnapshotStream) Send(*pb.SnapshotResponse) error {
	await(s.ctx, time.After(s.delay))
	return nil
}

func TestASnapshotWaitsOnlyForAClientThatMakesProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		write := func(delay time.Duration) error {
			sender := snapshotSender{stream: slowSnapshotStream{ctx: t.Context(), delay: delay}, patience: time.Minute}
			_, err := sender.Write(make([]byte, 4*snapshotPiece))
			return err
		}

		require.NoError(t, write(59*time.Second))
		require.ErrorContains(t, write(time.Hour), "has not read the next part")
	})
}
