package closedrpc

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/flotillakv/flotilla/internal/pb/closedpb"
	"github.com/flotillakv/flotilla/internal/rpc/storeconn"
)

// echo is a store that answers a question with its time, unless before fails.
type echo struct {
	stores  *Stores
	streams atomic.Int64
}

func startEcho(t *testing.T, before func(at uint64) error) *echo {
	e, l := new(echo), bufconn.Listen(1<<16)
	g := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		e.streams.Add(1)
		for {
			req := new(closedpb.AskRequest)
			if err := stream.RecvMsg(req); err != nil {
				return err
			}
			if err := before(req.Questions[0].Time); err != nil {
				return err
			}
			if err := stream.SendMsg(&closedpb.AskResponse{Indexes: []uint64{req.Questions[0].Time}}); err != nil {
				return err
			}
		}
	}))
	go func() { _ = g.Serve(l) }()
	t.Cleanup(g.Stop)
	resolve := func(context.Context, uint64) (string, error) { return "echo", nil }
	e.stores = NewStores(t.Context(), 7, storeconn.Options{Resolve: resolve, Dial: []grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return l.DialContext(ctx) }),
	}})
	return e
}

func (e *echo) ask(ctx context.Context, at uint64) (*closedpb.AskResponse, error) {
	return e.stores.Ask(ctx, 1, &closedpb.AskRequest{Questions: []*closedpb.Question{{Time: at}}})
}

func (e *echo) requireAnswers(t *testing.T, times ...uint64) {
	t.Helper()
	for _, at := range times {
		response, err := e.ask(t.Context(), at)
		require.NoError(t, err)
		require.Equal(t, []uint64{at}, response.Indexes)
	}
}

func TestALateResponseIsNotTakenForTheNextOne(t *testing.T) {
	impatient, giveUp := context.WithCancel(t.Context())
	defer giveUp()
	late := make(chan struct{})
	e := startEcho(t, func(at uint64) error {
		if at == 3 {
			giveUp()
			<-late
		}
		return nil
	})
	e.requireAnswers(t, 1, 2)
	_, err := e.ask(impatient, 3)
	close(late)
	require.Equal(t, codes.Canceled, status.Code(err))
	e.requireAnswers(t, 4, 5)
	require.EqualValues(t, 2, e.streams.Load())
}

// The other store may have restarted since the stream was last used.
func TestAStreamThatHasEndedIsReplaced(t *testing.T) {
	var restarted atomic.Bool
	e := startEcho(t, func(at uint64) error {
		if at == 2 && !restarted.Swap(true) {
			return status.Error(codes.Unavailable, "the store is stopping")
		}
		return nil
	})
	e.requireAnswers(t, 1, 2, 3)
	require.EqualValues(t, 2, e.streams.Load())
}

// A dropped connection stays open while another call waits on it.
func TestAStreamOfADroppedConnectionIsNotUsedAgain(t *testing.T) {
	e := startEcho(t, func(uint64) error { return nil })
	e.requireAnswers(t, 1)
	waiting, err := e.stores.conns.Acquire(t.Context(), 1)
	require.NoError(t, err)
	defer waiting.Release(false)

	e.stores.conns.Retain(func(uint64, string) bool { return false })
	e.requireAnswers(t, 2, 3)
	require.EqualValues(t, 2, e.streams.Load())
}
