package roundtrips

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/flotillakv/flotilla/etcd/etcdstore"
	"github.com/flotillakv/flotilla/internal/etcdrow"
	"github.com/flotillakv/flotilla/kv/client"
)

func TestRoundTripsOfEtcdRequests(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		g := startGateways(t, c)
		g.moveSequencer(g.stores[0])
		local, others := g.hosts[0], g.hosts[1:]
		trips := func(callers int, do call) int { return operation{callers: callers, call: do}.run(t) }
		put := func(h *host) call {
			return func(ctx context.Context, _ int) error {
				_, err := h.put(ctx, "k", 0)
				return err
			}
		}
		get := func(h *host) call {
			return func(ctx context.Context, _ int) error {
				_, err := h.running.Load().Range(ctx, &pb.RangeRequest{Key: []byte("k")})
				return err
			}
		}

		// Only the first of several writes may wait for its row, a timestamp and the lease.
		tenTimes := func(callers int, do call) int {
			return trips(callers, func(ctx context.Context, n int) (err error) {
				for range 10 {
					err = errors.Join(err, do(ctx, n))
				}
				return err
			})
		}
		assert.LessOrEqual(t, tenTimes(1, put(local)), 13, "only the replication")
		assert.LessOrEqual(t, tenTimes(3, put(local)), 13, "several entries are in flight")
		assert.LessOrEqual(t, tenTimes(1, put(others[0])), 30, "the way to the sequencer, and a timestamp after that pause")
		assert.Equal(t, local.running.Load().Head().Revision, others[1].running.Load().Head().Revision, "by a push")
		assert.Equal(t, 0, tenTimes(1, get(local)), "the lease")
		assert.Equal(t, 10, tenTimes(1, get(others[0])), "a question")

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
		assert.LessOrEqual(t, g.total().Rounds-before.Rounds, uint64(12), "idle gateways do not poll for their watches")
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
			sequencer := g.sequencer()
			others := slices.DeleteFunc(slices.Clone(g.hosts), func(h *host) bool { return h.beside == sequencer })
			ctx, stop := context.WithCancel(t.Context())
			var writers sync.WaitGroup
			for n := range 6 {
				writers.Go(func() {
					pass(time.Duration(n) * roundTrip)
					pause, unknown := keepWriting(ctx, t, others[n%2], fmt.Sprint(f.name, n))
					assert.LessOrEqual(t, pause, f.pause+15*roundTrip, f.name)
					assert.True(t, unknown == 0 || !f.orderly, "%s: an orderly change leaves no doubt", f.name)
				})
			}

			pass(time.Second)
			f.strike(g, sequencer)
			pass(4 * time.Second)
			stop()
			writers.Wait()
		}
	})
}

// Stores of 0.6.0 have no sequencers.
func TestGatewaysWriteByThemselvesBesideOlderStores(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		const ttl = 5
		l := watchLeases(startGateways(t, c))
		reserved, err := l.grant(t.Context(), l.hosts[0], ttl)
		require.NoError(t, err)

		l.olderStores.Store(true)
		for _, h := range l.hosts {
			h.running.Load().kill()
			l.start(h)
			defer h.running.Load().Follow()()
		}
		putEverywhere := func() {
			for _, h := range l.hosts {
				resp, err := h.put(t.Context(), "k", 0)
				require.NoError(t, err)

				pass(10 * roundTrip)
				for _, other := range l.hosts {
					assert.GreaterOrEqual(t, other.running.Load().Head().Revision, resp.Header.Revision)
				}
			}
		}

		putEverywhere()
		pass(40 * time.Second)
		assert.True(t, l.hasEnded(reserved), "an abandoned lease does not last until its stored deadline")

		l.olderStores.Store(false)
		pass(3 * time.Second)
		own := func() (commits uint64) {
			for _, h := range l.hosts {
				commits += h.running.Load().Stats().Commits
			}
			return commits
		}
		before := own()
		assert.Less(t, before, uint64(20), "they do not take the term from each other all the time")
		putEverywhere()
		assert.Equal(t, before, own())
	})
}

// A command, or a gateway of 0.6.0, writes to the journal without the sequencer.
func TestSequencerSeesOtherWritersAtOnce(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		g := startGateways(t, c)
		other := g.add(&host{byItself: true})
		for _, h := range g.hosts {
			written, err := other.put(t.Context(), "k", 0)
			require.NoError(t, err)

			read, err := h.running.Load().Sync(t.Context())
			require.NoError(t, err)
			require.Equal(t, written.Header.Revision, read.Revision)
			pass(time.Second)
		}

		revision, err := etcdstore.Restart(t.Context(), g.rows)
		require.NoError(t, err)
		for _, h := range g.hosts {
			written, err := h.put(t.Context(), "k", 0)
			require.NoError(t, err)
			require.Greater(t, written.Header.Revision, revision)
		}
	})
}

func TestJournalWhoseEndSpansTwoRegionsIsServed(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		g := startGateways(t, c)
		require.NoError(t, g.splitAt(t.Context(), g.encoded([]byte{etcdrow.History})))

		for n := range 6 {
			written, err := g.hosts[n%3].put(t.Context(), "k", 0)
			require.NoError(t, err)
			read, err := g.hosts[(n+1)%3].running.Load().Sync(t.Context())
			require.NoError(t, err)
			require.Equal(t, written.Header.Revision, read.Revision)
		}
	})
}

func TestReadsNeedNoRoundsAfterASplit(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		g := startGateways(t, c)
		g.moveSequencer(g.stores[0])
		_, err := g.hosts[0].put(t.Context(), "k", 0)
		require.NoError(t, err)

		// The split changes the epoch, and no write follows that would notice it.
		require.NoError(t, g.splitAt(t.Context(), g.encoded([]byte{etcdrow.Journal})))
		before := g.total().Rounds
		for n := range 90 {
			_, err := g.hosts[n%3].running.Load().Range(t.Context(), &pb.RangeRequest{Key: []byte("k")})
			require.NoError(t, err)
		}
		require.LessOrEqual(t, g.total().Rounds-before, uint64(12))
	})
}

// A client that has given up on a lock deletes its key, which must not be put after that.
func TestCanceledWriteDoesNotFollowLaterOnes(t *testing.T) {
	inVirtualTime(t, func(t *testing.T, c *cluster) {
		g := startGateways(t, c)
		remote := g.hosts[2]
		before := remote.running.Load().Head().Revision

		// The cancellation arrives while the sequencer reads the row of the key.
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(roundTrip/2, cancel)
		_, err := remote.put(ctx, "k", 0)
		require.ErrorIs(t, err, context.Canceled)

		pass(2 * time.Second)
		assert.Equal(t, before, remote.running.Load().Head().Revision)
	})
}
