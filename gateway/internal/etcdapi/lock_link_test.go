package etcdapi_test

import (
	"bytes"
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/internal/pb/sequencerpb"
)

// breakingLink intercepts a gateway's link to its sequencer. Once it is armed, it fails instead of
// passing on the next call that contains some bytes.
type breakingLink struct {
	trigger []byte
	armed   atomic.Bool
}

type breakingStream struct {
	grpc.ClientStream
	*breakingLink
}

func (l *breakingLink) intercept(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	stream, err := open(ctx, desc, conn, method, options...)
	return breakingStream{stream, l}, err
}

func (s breakingStream) SendMsg(m any) error {
	if chunk, _ := m.(*sequencerpb.Chunk); bytes.Contains(chunk.GetData(), s.trigger) && s.armed.Swap(false) {
		return errors.New("the link has broken")
	}
	return s.ClientStream.SendMsg(m)
}

func TestWaiterLeavesWhileItsSequencerFails(t *testing.T) {
	t.Parallel()
	for name, request := range waits {
		d, link := deployWithoutGateways(t), &breakingLink{trigger: []byte(name)}
		d.addGateway()
		owner, lease := d.grant(), d.grant()
		d.addGateway(grpc.WithChainStreamInterceptor(link.intercept))

		require.NoError(t, <-d.begin(d.ctx, request(owner)))
		ctx, cancel := context.WithCancel(d.ctx)
		d.begin(ctx, request(lease))
		awaitWatches(t, d.gateways[1], 1)

		link.armed.Store(true)
		cancel()
		d.awaitKeys(name, 1)
		require.False(t, link.armed.Load())
	}
}
