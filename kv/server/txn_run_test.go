package server_test

import (
	"context"
	"fmt"
	"maps"
	"testing"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/kv/backend"
	"github.com/flotillakv/flotilla/kv/server"
	"github.com/flotillakv/flotilla/kv/txn"
	"github.com/flotillakv/flotilla/kv/txn/memlock"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// stuckWrites is like manyRegions, but the stuck region gives views.
type stuckWrites struct{ *manyRegions }

func (b stuckWrites) Snapshot(ctx context.Context, ref region.Ref, o backend.Read) (backend.Snapshot, error) {
	ref.Region = regionID
	return b.manyRegions.Snapshot(ctx, ref, o)
}

// startStuck serves transactions, whose stuck region waits for its "view" or for its "write".
func startStuck(t *testing.T, step string) (*rig, *manyRegions) {
	b := &manyRegions{release: make(chan struct{})}
	return start(t, func(o *server.Options) {
		if b.wrap(o); step == "write" {
			o.Backend = stuckWrites{b}
		}
		o.Txn = txn.New(o.Backend, txn.Options{Locks: memlock.NewTable(0)})
	}), b
}

// spreadPrewrites is like spread. Each prewrite has a key of its own.
func spreadPrewrites(start, timeoutMillis uint64) (frame []*tikvpb.BatchCommandsRequest_Request) {
	for i := range uint64(40) {
		key := fmt.Append(nil, i)
		p := &kvrpcpb.PrewriteRequest{
			Context: kctx(), StartVersion: start, PrimaryLock: key, Mutations: []*kvrpcpb.Mutation{{Key: key}},
		}
		p.Context.RegionId, p.Context.MaxExecutionDurationMs = stuckRegion-3+i%20, timeoutMillis
		frame = append(frame, &tikvpb.BatchCommandsRequest_Request{Cmd: &tikvpb.BatchCommandsRequest_Request_Prewrite{Prewrite: p}})
	}
	return frame
}

func TestATransactionThatWaitsHoldsNoOtherOfItsFrame(t *testing.T) {
	for _, step := range []string{"view", "write"} {
		t.Run(step, func(t *testing.T) {
			r, b := startStuck(t, step)
			l := r.open(t)
			first := l.send(spreadPrewrites(ms(1), 60_000)...)
			got := l.collect(38)
			require.NotContains(t, got, first+3)
			require.NotContains(t, got, first+23)

			close(b.release)
			maps.Copy(got, l.collect(2))
			require.Len(t, got, 40)
			for _, response := range got {
				require.Equal(t, &kvrpcpb.PrewriteResponse{}, response.GetPrewrite())
			}
			require.EqualValues(t, 20, b.writes.Load(), "the prewrites of a region share a write")
		})
	}
}

// The write may still be applied, so its keys stay latched, and a later transaction meets its lock.
func TestATransactionThatRunsOutOfTimeKeepsItsLatches(t *testing.T) {
	r, b := startStuck(t, "write")
	l := r.open(t)

	// On a slow machine, the time may be over before the write is submitted.
	for undetermined := false; !undetermined; {
		first := l.send(spreadPrewrites(ms(1), 100)[2:5]...)
		undetermined = l.collect(3)[first+1].Cmd == nil // see command.refusal
		require.Equal(t, b.stuck.Load(), undetermined)
	}

	later := spreadPrewrites(ms(2), 100)[3]
	later.GetPrewrite().Context.RegionId = regionID
	require.NotNil(t, l.call(later).GetPrewrite().RegionError, "it waits for the latch")

	close(b.release)
	errs := l.call(spreadPrewrites(ms(2), 60_000)[3]).GetPrewrite().Errors
	require.Len(t, errs, 1)
	require.Equal(t, ms(1), errs[0].GetLocked().GetLockVersion())
}
