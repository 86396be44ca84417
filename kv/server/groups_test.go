package server_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// stuckRegion is a region whose requests wait for a release.
const stuckRegion = 1000

// manyRegions serves every region from the one that its backend has.
type manyRegions struct {
	backend.Backend
	release chan struct{}
	writes  atomic.Int32
	waits   atomic.Bool // a read has reached the stuck region
	stuck   atomic.Bool // so has a write
}

func (b *manyRegions) wrap(o *server.Options) { b.Backend, o.Backend = o.Backend, b }

func (b *manyRegions) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	if ref.Region == stuckRegion {
		b.waits.Store(true)
		if err := until(b.release)(ctx); err != nil {
			return nil, err
		}
	}
	ref.Region = regionID
	return b.Backend.Snapshot(ctx, ref, o)
}

func (b *manyRegions) Submit(ref region.Ref, w *backend.Write, done func(error)) {
	b.writes.Add(1)
	stuck := ref.Region == stuckRegion
	if stuck {
		b.stuck.Store(true)
	}
	ref.Region = regionID
	go func() {
		if stuck {
			<-b.release
		}
		b.Backend.Submit(ref, w, done)
	}()
}

// spread returns a frame with two commands for each of 20 regions. The stuck region is the fourth.
func spread(command func() *tikvpb.BatchCommandsRequest_Request, timeoutMillis uint64) (frame []*tikvpb.BatchCommandsRequest_Request) {
	for i := range uint64(40) {
		c := command()
		at := c.GetRawGet().GetContext()
		if at == nil {
			at = c.GetRawPut().Context
		}
		at.RegionId, at.MaxExecutionDurationMs = stuckRegion-3+i%20, timeoutMillis
		frame = append(frame, c)
	}
	return frame
}

// One goroutine serves the commands of many regions, and a region that waits must not keep it.
func TestARegionThatWaitsHoldsNoOtherOfItsFrame(t *testing.T) {
	for name, command := range map[string]func() *tikvpb.BatchCommandsRequest_Request{
		"gets": func() *tikvpb.BatchCommandsRequest_Request { return getCmd("k") },
		"puts": func() *tikvpb.BatchCommandsRequest_Request { return putCmd("k", "v") },
	} {
		t.Run(name, func(t *testing.T) {
			b := &manyRegions{release: make(chan struct{})}
			l := start(t, b.wrap).open(t)
			first := l.send(spread(command, 60_000)...)
			got := l.collect(38)
			require.NotContains(t, got, first+3)
			require.NotContains(t, got, first+23)
			close(b.release)
			for id, response := range l.collect(2) {
				got[id] = response
			}
			require.Len(t, got, 40)
			for _, response := range got {
				require.Nil(t, response.GetRawGet().GetRegionError())
				require.Nil(t, response.GetRawPut().GetRegionError())
			}
			if name == "puts" {
				require.EqualValues(t, 20, b.writes.Load(), "the puts of a region share a write")
			}
		})
	}
}

func TestAWriteThatRunsOutOfTimeIsAnsweredOnce(t *testing.T) {
	b := &manyRegions{release: make(chan struct{})}
	l := start(t, b.wrap).open(t)
	first := l.send(spread(func() *tikvpb.BatchCommandsRequest_Request { return putCmd("k", "v") }, 100)...)
	got := l.collect(40)
	require.NotEmpty(t, got[first+3].GetRawPut().RegionError.XXX_unrecognized, "the outcome is undetermined")
	close(b.release)
	require.NotNil(t, l.call(getCmd("k")), "the next response belongs to the next command")
}

// A put without for_cas arrives between the read and the write of a swap. The put must be the later
// write, and the put of another key in its group must not wait with it.
func TestAPutWaitsForTheSwapOfItsKey(t *testing.T) {
	release := make(chan struct{})
	var writes atomic.Int32
	f := &faulty{write: func(ctx context.Context) error {
		if writes.Add(1) == 1 {
			return until(release)(ctx)
		}
		return nil
	}}
	r := start(t, f.wrap)

	swapped := make(chan *kvrpcpb.RawCASResponse, 1)
	go func() {
		swap := &kvrpcpb.RawCASRequest{Context: kctx(), Key: []byte("k"), Value: []byte("swap"), PreviousNotExist: true}
		response, err := r.RawCompareAndSwap(t.Context(), swap)
		assert.NoError(t, err)
		swapped <- response
	}()
	wait.Until(t, "the write of the swap", func() bool { return writes.Load() == 1 })

	l := r.open(t)
	first := l.send(putCmd("k", "put"), putCmd("other", "put"))
	require.Contains(t, l.collect(1), first+1)
	close(release)
	require.True(t, (<-swapped).GetSucceed())
	require.Nil(t, l.collect(1)[first].GetRawPut().RegionError)
	require.Equal(t, "put", string(l.call(getCmd("k")).GetRawGet().Value))
}

// The large answer of a get is sent before its group has ended. That must not end the frame twice,
// or a drain would not wait for a later request.
func TestALargeAnswerEndsItsFrameOnce(t *testing.T) {
	b := &manyRegions{release: make(chan struct{})}
	r := start(t, b.wrap)
	l := r.open(t)
	require.Nil(t, l.call(putCmd("k", string(make([]byte, 2<<20)))).GetRawPut().RegionError)
	for range 3 {
		require.Len(t, l.call(getCmd("k")).GetRawGet().Value, 2<<20)
	}
	stuck, answered := &kvrpcpb.RawGetRequest{Context: kctx(), Key: []byte("other")}, make(chan error, 1)
	stuck.Context.RegionId = stuckRegion
	go func() {
		_, err := r.RawGet(t.Context(), stuck)
		answered <- err
	}()
	wait.Until(t, "the backend waits", b.waits.Load)
	drained := r.drain(t)
	stillOpen(t, drained, "the drain")
	close(b.release)
	require.NoError(t, <-answered)
	require.NoError(t, <-drained)
}
