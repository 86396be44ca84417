package server_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/server"
)

// Small writes that wait do not hold reads up.
func TestReadsGoOnWhileSmallWritesWait(t *testing.T) {
	slow := make(chan struct{})
	defer close(slow)
	f := &faulty{}
	r := start(t, func(o *server.Options) {
		f.wrap(o)
		f.write = until(slow)
		o.Limits = server.Limits{RequestBytes: 8 << 20, Patience: 50 * time.Millisecond} // 1 MiB for small ones
	})
	l, frame := r.open(t), tikvpb.BatchCommandsRequest{Requests: puts(1, 60<<10), RequestIds: []uint64{1}}
	for range 16 {
		l.send(puts(1, 124<<10-frame.Size())...) // 64 KiB in all
	}
	wait.Until(t, "the request is counted", func() bool { return r.server.RequestBytes() == 1<<20 })
	require.True(t, r.open(t).call(getCmd("x")).GetRawGet().NotFound)
}

// A client that does not read its answers does not keep others from being told that the
// server is busy.
func TestRefusalsDoNotWaitForOtherClients(t *testing.T) {
	slow := make(chan struct{})
	defer close(slow)
	f, room := &faulty{}, server.NewRoom(64<<20)
	r := start(t, func(o *server.Options) {
		f.wrap(o)
		first := atomic.Bool{}
		f.write = func(ctx context.Context) error {
			if first.CompareAndSwap(false, true) {
				return nil
			}
			return until(slow)(ctx)
		}
		o.Room = room
		o.Limits = server.Limits{PartBytes: 1 << 20, RequestBytes: 1 << 20, StreamAnswerBytes: 1, Patience: 20 * time.Millisecond}
	})
	deaf, l := r.open(t), r.open(t)
	l.call(putCmd("k", string(make([]byte, 500<<10))))
	l.send(puts(1, 1<<20-100)...)
	for range 10 {
		deaf.send(getCmd("k"))
	}
	wait.Until(t, "the responses and the request are counted", func() bool { return room.Bytes() > 9*500<<10 && r.server.RequestBytes() > 1<<19 })
	deaf.send(puts(1, 700<<10)...)
	for range 10 {
		require.NotNil(t, l.call(puts(1, 700<<10)[0]).GetRawPut().RegionError.GetServerIsBusy())
	}
}

// Calls that come by themselves wait for room like those of streams, which would get all of it
// else.
func TestUnaryCallsWaitForRoom(t *testing.T) {
	slow := make(chan struct{})
	f := &faulty{}
	r := start(t, func(o *server.Options) {
		f.wrap(o)
		f.write = until(slow)
		o.Limits = server.Limits{RequestBytes: 1 << 20, Patience: patience}
	})
	r.open(t).send(puts(1, 1<<20-100)...)
	wait.Until(t, "the request is counted", func() bool { return r.server.RequestBytes() > 1<<19 })
	answered := make(chan *kvrpcpb.RawPutResponse, 1)
	go func() {
		response, _ := r.RawPut(t.Context(), &kvrpcpb.RawPutRequest{Context: kctx(), Key: []byte("k"), Value: make([]byte, 100<<10)})
		answered <- response
	}()
	wait.Until(t, "the second request is counted or has ended", func() bool { return r.server.RequestBytes() > 1<<20 || len(answered) > 0 })
	close(slow)
	response := <-answered
	require.NotNil(t, response)
	require.Nil(t, response.RegionError)
}
