package roundtrips

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/kv/client"
)

func TestRoundTripsOfEtcdWrites(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		g := startGateways(t, c)
		sequencer, others := g.roles()
		trips := func(callers int, do call) int { return operation{callers: callers, call: do}.run(t) }
		put := func(h *host) call {
			return func(ctx context.Context, _ int) error {
				_, err := h.put(ctx, "k", 0)
				return err
			}
		}

		trips(1, put(sequencer))
		assert.Equal(t, 3, trips(1, put(sequencer)), "a timestamp, the commit and its replication")
		assert.Equal(t, 4, trips(1, put(others[0])), "and the way to the sequencer")
		assert.Equal(t, sequencer.running.Load().Head().Revision, others[1].running.Load().Head().Revision, "by a push")

		lock := func(ctx context.Context, n int) error {
			own := &pb.PutRequest{Key: fmt.Appendf(nil, "%d/own", n)}
			all := &pb.RangeRequest{Key: fmt.Appendf(nil, "%d/", n), RangeEnd: fmt.Appendf(nil, "%d0", n), Limit: 1}
			_, err := others[n%2].running.Load().Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{
				{Request: &pb.RequestOp_RequestPut{RequestPut: own}}, {Request: &pb.RequestOp_RequestRange{RequestRange: all}},
			}})
			return err
		}
		assert.LessOrEqual(t, trips(64, lock), 9, "locks do not wait for each other's ranges")

		grantAndRevoke := func(ctx context.Context, n int) error {
			s := others[n%2].running.Load()
			lease, err := s.LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: 600})
			if err == nil {
				_, err = s.LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: lease.ID})
			}
			return err
		}
		assert.LessOrEqual(t, trips(64, grantAndRevoke), 18, "nor do revocations")

		for _, h := range g.hosts {
			defer h.running.Load().Follow()()
		}
		pass(5 * time.Second)
		before := g.total()
		pass(10 * time.Second)
		assert.LessOrEqual(t, g.total().Rounds-before.Rounds, uint64(9), "idle gateways do not poll for their watches")
	})
}

// keepWriting puts a key until ctx ends, and checks that no put takes effect twice, or after an error
// that denies it.
func keepWriting(ctx context.Context, t *testing.T, h *host, key string) (longestPause time.Duration, unknown int64) {
	var succeeded int64
	for last := time.Now(); ctx.Err() == nil; {
		resp, err := h.put(t.Context(), key, 0)
		if err != nil {
			assert.True(t, client.IsOutcomeUnknown(err), "%v", err)
			unknown++
			continue
		}

		assert.GreaterOrEqual(t, resp.PrevKv.GetVersion(), succeeded)
		assert.LessOrEqual(t, resp.PrevKv.GetVersion(), succeeded+unknown)
		succeeded++
		longestPause, last = max(longestPause, time.Since(last)), time.Now()
	}
	return longestPause, unknown
}

func TestWritesOutliveTheirSequencer(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		g := startGateways(t, c)
		for _, f := range faults {
			sequencer, others := g.roles()
			ctx, stop := context.WithCancel(t.Context())
			var writers sync.WaitGroup
			for n := range 6 {
				writers.Go(func() {
					pass(time.Duration(n) * roundTrip)
					pause, unknown := keepWriting(ctx, t, others[n%2], fmt.Sprint(f.name, n))
					assert.LessOrEqual(t, pause, f.pause+15*roundTrip, f.name)
					assert.True(t, unknown == 0 || f.name != "stopped", "an orderly stop leaves no doubt")
				})
			}

			pass(time.Second)
			f.strike(g, sequencer)
			pass(4 * time.Second)
			before := g.total()
			pass(time.Second)
			assert.Equal(t, before.Conflicts, g.total().Conflicts, "%s: one gateway writes again", f.name)
			stop()
			writers.Wait()
		}
	})
}

func TestGatewaysThatCannotReachEachOtherSeeAllWrites(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		g := startGateways(t, c)
		for _, h := range g.hosts {
			h.toPeers.closeFor(time.Hour)
			defer h.running.Load().Follow()()
		}

		pass(10 * time.Second)
		for n := range 7 {
			pass(4 * time.Second)
			resp, err := g.hosts[n%3].put(t.Context(), "k", 0)
			require.NoError(t, err)

			pass(10 * roundTrip)
			for _, h := range g.hosts {
				assert.Equal(t, resp.Header.Revision, h.running.Load().Head().Revision)
				assert.True(t, h.running.Load().Stats().Contested)
			}
		}
		assert.Less(t, g.total().Commits, uint64(20), "they do not take the role from each other all the time")
	})
}

func TestSequencerMovesToTheOnlyGatewayWithWrites(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		g := startGateways(t, c)
		_, others := g.roles()

		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		operation{callers: 8, call: func(_ context.Context, n int) error {
			_, unknown := keepWriting(ctx, t, others[0], fmt.Sprint(n))
			assert.Zero(t, unknown)
			return nil
		}}.run(t)

		sequencer, _ := g.roles()
		assert.Same(t, others[0], sequencer)
	})
}

// A client that has given up on a lock deletes its key, which must not be put after that.
func TestCanceledWriteDoesNotFollowLaterOnes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		sequencer, others := startGateways(t, c).roles()
		before := sequencer.running.Load().Head().Revision
		sequencer.toCluster.closeFor(time.Second)

		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(5*roundTrip, cancel)
		_, err := others[0].put(ctx, "k", 0)
		require.ErrorIs(t, err, context.Canceled)

		pass(2 * time.Second)
		assert.Equal(t, before, sequencer.running.Load().Head().Revision)
	})
}
