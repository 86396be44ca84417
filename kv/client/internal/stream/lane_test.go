package stream

import (
	"context"
	"errors"
	"io"
	"runtime"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
)

// unreachable is a store whose streams fail before they are open.
type unreachable struct{ tikvpb.TikvClient }

func (unreachable) BatchCommands(context.Context, ...grpc.CallOption) (tikvpb.Tikv_BatchCommandsClient, error) {
	return nil, errors.New("unreachable")
}

func newLane(t *testing.T, rpc tikvpb.TikvClient) *Lane {
	return &Lane{RPC: rpc, Client: t.Context(), Patience: time.Minute, Now: time.Now, Watch: func(context.Context, Watched) {}}
}

func anyCall() *call { return newCall(&tikvpb.BatchCommandsRequest_Request{}, 1) }

func arrived(err error) bool { return errors.As(err, new(*Lost)) }

// A stream may fail before its first call is on it, and the call is ended all
// the same.
func TestFirstCallOfAFailedStream(t *testing.T) {
	for range 20_000 {
		l := newLane(t, unreachable{})
		k := anyCall()
		l.add(k)
		select {
		case <-k.done:
		case <-time.After(10 * time.Second):
			t.Fatal("the call was lost")
		}
		require.ErrorIs(t, k.err, ErrNotSent)
		k.release()
	}
}

// Whoever gives up does not wait for an answer that is only just arriving.
func TestGivingUpWaitsForNobody(t *testing.T) {
	s := &stream{inFlight: map[uint64]*call{}} // k was taken out, and is not finished yet
	k := anyCall()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := s.await(ctx, k)
	require.True(t, arrived(err), "%v", err)
	k.finish(nil, nil)
}

// ending is a server that answers what it has read and ends the stream while the
// next frame is on its way.
type ending struct {
	tikvpb.TikvClient
	tikvpb.Tikv_BatchCommandsClient
	frames int
	first  chan uint64   // the id in the frame that is answered
	ended  chan struct{} // closed when the second frame meets the end
	why    error
}

func (e *ending) BatchCommands(context.Context, ...grpc.CallOption) (tikvpb.Tikv_BatchCommandsClient, error) {
	return e, nil
}

func (e *ending) Send(f *tikvpb.BatchCommandsRequest) error {
	if e.frames++; e.frames == 1 {
		e.first <- f.RequestIds[0]
		return nil
	}
	close(e.ended)
	return io.EOF
}

func (e *ending) Recv() (*tikvpb.BatchCommandsResponse, error) {
	<-e.ended
	select {
	case id := <-e.first:
		for range 1000 { // the sender sees the end first
			runtime.Gosched()
		}
		return &tikvpb.BatchCommandsResponse{RequestIds: []uint64{id}, Responses: []*tikvpb.BatchCommandsResponse_Response{
			{Cmd: &tikvpb.BatchCommandsResponse_Response_RawPut{RawPut: &kvrpcpb.RawPutResponse{}}},
		}}, nil
	default:
		return nil, e.why
	}
}

// What was answered before the end counts. Of what was not answered nobody knows,
// unless the server ended the stream in good order.
func TestEndOfAStream(t *testing.T) {
	for name, why := range map[string]error{"in order": io.EOF, "broken": errors.New("reset")} {
		t.Run(name, func(t *testing.T) {
			e := &ending{first: make(chan uint64, 1), ended: make(chan struct{}), why: why}
			l := newLane(t, e)
			done, late := anyCall(), anyCall()
			s := l.add(done)
			for len(e.first) == 0 { // it is sent
				runtime.Gosched()
			}
			l.add(late)
			_, err := s.await(t.Context(), done)
			require.NoError(t, err)
			_, err = s.await(t.Context(), late)
			require.Error(t, err)
			require.Equal(t, why != io.EOF, arrived(err), "%v", err)
		})
	}
}

// The test's yield stands for the callers that run while the sender lets other goroutines go first.
func TestAFrameGathersCalls(t *testing.T) {
	for name, c := range map[string]struct {
		arrivals        []int // the new calls during each yield
		yields, waiting int
	}{
		"no other caller":        {nil, 1, 1},
		"the queue grows":        {[]int{1, 3, 1}, 4, 6},
		"a pause of the callers": {[]int{2, 0, 5}, 2, 3},
		"the frame is full":      {[]int{frameCalls - 2, 1, 1}, 2, frameCalls},
	} {
		t.Run(name, func(t *testing.T) {
			s := &stream{wake: make(chan struct{}, 1)}
			s.add(anyCall()) // has woken the sender

			yields := 0
			s.gather(func() {
				if yields < len(c.arrivals) {
					for range c.arrivals[yields] {
						s.add(anyCall())
					}
				}
				yields++
			})
			require.Equal(t, c.yields, yields)
			require.Len(t, s.queue, c.waiting)
		})
	}
}
