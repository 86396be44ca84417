package lock_test

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/kv/client/lock"
	"github.com/flotillakv/flotilla/testcluster"
)

// faultyClient has no working watches. It calls onCommit for each response to a prewrite, which
// commits these transactions, and loses the response after an error.
func faultyClient(t *testing.T, cluster *testcluster.Cluster, onWatch func(), onCommit func() error) *client.Client {
	intercept := func(ctx context.Context, d *grpc.StreamDesc, conn *grpc.ClientConn, method string,
		open grpc.Streamer, options ...grpc.CallOption,
	) (grpc.ClientStream, error) {
		if strings.HasSuffix(method, "/Watch") {
			onWatch()
			return nil, status.Error(codes.Unavailable, "the watch is broken")
		}
		stream, err := open(ctx, d, conn, method, options...)
		return faultyStream{stream, onCommit}, err
	}

	c, err := client.Dial(t.Context(), []string{cluster.Endpoint()}, nil, client.Options{
		Budget:      200 * time.Millisecond,
		DialOptions: []grpc.DialOption{grpc.WithChainStreamInterceptor(intercept)},
	})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

type faultyStream struct {
	grpc.ClientStream
	onCommit func() error
}

func (s faultyStream) RecvMsg(m any) error {
	if err := s.ClientStream.RecvMsg(m); err != nil {
		return err
	}

	frame, _ := m.(*tikvpb.BatchCommandsResponse)
	for _, response := range frame.GetResponses() {
		if response.GetPrewrite() != nil {
			return s.onCommit()
		}
	}
	return nil
}

var errResponseLost = errors.New("the response is lost")

func TestUnknownOutcomes(t *testing.T) {
	testlength.SkipIfShort(t)
	ctx, cluster, c := start(t)
	var healed atomic.Bool
	var lost atomic.Int64
	faulty := faultyClient(t, cluster, func() {}, func() error {
		if healed.Load() {
			return nil
		}
		lost.Add(1)
		return errResponseLost
	})

	// An acquisition is settled, and a release is repeated.
	l := acquire(ctx, t, faulty, long)
	require.Positive(t, lost.Load())
	require.NotZero(t, l.Token())
	require.Equal(t, l.Value(), get(t, c, name))
	require.NoError(t, l.Release())
	require.Empty(t, get(t, c, name))

	// A renewal is repeated. One budget has fewer attempts than this.
	healed.Store(true)
	l = acquire(ctx, t, faulty, short)
	lost.Store(0)
	healed.Store(false)
	wait.Until(t, "a failed renewal", func() bool { return lost.Load() > 8 || l.Context().Err() != nil })
	healed.Store(true)
	awaitRenewals(t, l, 1)

	// An unconfirmed renewal gives the holder no time.
	healed.Store(false)
	awaitLoss(t, l)
	require.False(t, client.IsOutcomeUnknown(l.Update(ctx, put("data", "x"))))
}

func TestCanceledAcquisitionIsUndone(t *testing.T) {
	ctx, cluster, c := start(t)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	faulty := faultyClient(t, cluster, func() {}, func() error {
		cancel()
		return errResponseLost
	})

	_, err := lock.Acquire(ctx, faulty, name, long)
	require.ErrorIs(t, err, context.Canceled)
	require.Empty(t, get(t, c, name))
}

func TestAcquisitionExpiresBeforeItsResponse(t *testing.T) {
	ctx, cluster, c := start(t)
	faulty := faultyClient(t, cluster, func() {}, func() error {
		for leader, err := range lock.Observe(ctx, c, name) {
			if leader == "" {
				return err
			}
		}
		return nil
	})

	_, err := lock.TryAcquire(ctx, faulty, name, lock.Options{TTL: time.Second})
	require.ErrorIs(t, err, lock.ErrLost)
}

func TestWaiterNeedsNoWatch(t *testing.T) {
	ctx, cluster, c := start(t)
	l := acquire(ctx, t, c, long)

	release := func() { assert.NoError(t, l.Release()) }
	acquire(ctx, t, faultyClient(t, cluster, release, func() error { return nil }), long)
}

func TestContextEndsBeforeTheLock(t *testing.T) {
	testlength.SkipIfShort(t)
	ctx, cluster, c := start(t)
	var hangs atomic.Bool
	resume := make(chan struct{})
	defer close(resume)
	l := acquire(ctx, t, faultyClient(t, cluster, func() {}, func() error {
		if hangs.Load() {
			<-resume
		}
		return nil
	}), short)

	hangs.Store(true)
	acquire(ctx, t, c, long)
	require.ErrorIs(t, context.Cause(l.Context()), lock.ErrLost)
	require.True(t, l.Deadline().Before(time.Now()))
}
