package watch

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/client/internal/cache"
	"github.com/flotillakv/flotilla/kv/client/internal/changes"
)

// All times in these tests are simulated.

func all(changes.Event) bool { return true }

// lasting returns the options of a watch that begins now.
func (f *fake) lasting(seconds uint64) changes.Options {
	return changes.Options{After: f.timestamp(), Until: f.timestamp() + seconds*second}
}

func TestAnIdleWatchStaysOnTheLeadersAndAsksForNothing(t *testing.T) {
	f := newFake(t, 1)
	f.background(5*time.Second, 1, func() {
		require.NotZero(t, f.needed, "the start is needed")
		f.needed = 0
	})
	f.background(59*time.Second, 1, func() { require.Zero(t, f.needed) })
	require.NoError(t, f.watch(f.lasting(60), time.Hour, all))
	require.NotZero(t, f.needed, "Until is needed")
	require.ElementsMatch(t, []uint64{1, 3}, f.opened)
	require.Equal(t, 2, f.lookups)
}

func TestBufferedTransactionsAreNeeded(t *testing.T) {
	f := newFake(t, 1)
	f.background(5*time.Second, 1, func() {
		f.needed = 0
		f.background(100*time.Millisecond, 20, f.commit)
	})
	require.ErrorIs(t, f.watch(changes.Options{Transactions: true}, 10*time.Second, all), context.Canceled)
	require.NotZero(t, f.needed)
}

func TestASlowCallerKeepsItsStreams(t *testing.T) {
	f := newFake(t, 1)
	require.NoError(t, f.watch(f.lasting(200), time.Hour, func(changes.Event) bool {
		f.sleep(3 * maxSilence)
		return true
	}))
	require.Len(t, f.opened, 2)
}

func TestASilentStoreIsLeftWithoutTheScheduler(t *testing.T) {
	f := newFake(t, 1)
	f.background(time.Second, 1, func() { f.frozen[1], f.down[0] = true, errDown })
	require.NoError(t, f.watch(f.lasting(5), 2*maxSilence, all))
	require.ElementsMatch(t, []uint64{1, 2, 3}, f.opened)
}

func TestASilentStoreIsLeftWhenAnotherLeads(t *testing.T) {
	for name, c := range map[string]struct{ frozenAt, limit time.Duration }{
		"before its first response": {0, 3 * time.Second},
		"later":                     {time.Second, 6 * time.Second},
	} {
		f := newFake(t, 1)
		f.background(c.frozenAt, 1, func() {
			f.frozen[1] = true
			f.sleep(time.Second)
			f.regions[0] = f.region(nil, []byte("g"), 2, 1)
		})
		require.NoError(t, f.watch(f.lasting(1), c.limit, all), name)
		require.ElementsMatch(t, []uint64{1, 2, 3}, f.opened, name)
	}
}

func TestASlowLeaderKeepsItsStream(t *testing.T) {
	f := newFake(t, 1)
	f.transfer = maxSilence - time.Second
	require.NoError(t, f.watch(f.lasting(5), time.Hour, all))
	require.ElementsMatch(t, []uint64{1, 3}, f.opened)
}

func TestASlowFollowerIsNotLeftForALostLeader(t *testing.T) {
	f := newFake(t, 1)
	f.down[1], f.transfer = errDown, 2*time.Second
	require.NoError(t, f.watch(f.lasting(1), time.Hour, all))
	require.ElementsMatch(t, []uint64{1, 2, 3}, f.opened)
}

func TestWatchesShareTheirChecksOfALeader(t *testing.T) {
	f := newFake(t, 1)
	defer f.world.Close()
	require.NoError(t, f.world.Run(func() {
		regions, key := cache.New(f, 0, f.world), []byte("a")
		regions.Insert(cache.NewRegion(0, f.regions[0], f.regions[0].Peers[1]))
		for range 100 {
			require.Zero(t, regions.OtherLeader(t.Context(), key, 1))
		}
		require.Equal(t, 1, f.lookups)
		require.EqualValues(t, 2, regions.Cached(key).Peer.StoreId, "requests do not return to the silent store")
	}))
}

// The scheduler still names store 1, requests have found store 3, and a watch waits for store 2.
func TestACheckKeepsTheLeaderThatRequestsHaveFound(t *testing.T) {
	f := newFake(t, 1)
	f.regions[0] = f.region(nil, []byte("g"), 1, 2, 3)
	defer f.world.Close()
	require.NoError(t, f.world.Run(func() {
		regions, key := cache.New(f, 0, f.world), []byte("a")
		regions.Insert(cache.NewRegion(0, f.regions[0], f.regions[0].Peers[2]))
		require.EqualValues(t, 1, regions.OtherLeader(t.Context(), key, 2))
		require.EqualValues(t, 3, regions.Cached(key).Peer.StoreId)
	}))
}

func TestLargeResponsesGetThroughASlowLink(t *testing.T) {
	f := newFake(t, 1)
	f.background(time.Second, 1, func() { f.transfer = 3 * maxSilence })
	require.NoError(t, f.watch(f.lasting(5), time.Hour, all))
}

func TestAWatchOutlastsAnOutage(t *testing.T) {
	f := newFake(t, 1)
	f.background(time.Second, 1, func() {
		for member := range f.down {
			f.down[member] = errDown
		}
		f.sleep(10 * time.Minute)
		clear(f.down[:])
	})
	require.NoError(t, f.watch(f.lasting(5), 11*time.Minute, all))
	require.Less(t, len(f.opened), 1200, "the attempts back off")
}

func TestErrorsOfStores(t *testing.T) {
	for code, want := range map[codes.Code]string{
		codes.OutOfRange:         "is older than the GC safe point",
		codes.Unimplemented:      "upgrade all members",
		codes.FailedPrecondition: "cannot serve this watch: reason",
		codes.PermissionDenied:   "permission denied: reason",
		codes.InvalidArgument:    "reason",
		codes.ResourceExhausted:  "",
		codes.Unavailable:        "",
	} {
		f := newFake(t, 1)
		for store := range storeCount {
			f.down[store+1] = status.Error(code, "reason")
		}
		if err := f.watch(f.lasting(5), time.Hour, all); want == "" {
			require.ErrorAs(t, err, new(*Unavailable))
		} else {
			require.ErrorContains(t, err, want)
			require.LessOrEqual(t, len(f.opened), 2)
		}
	}
}

func TestErrorsOfPositions(t *testing.T) {
	now := newFake(t, 1).timestamp()
	for after, want := range map[uint64]string{now - 1: "safe point of 2001-09-09T01:46:40Z", now: "", now + second/2: "", now + 2*second: "in the future"} {
		f := newFake(t, 1)
		f.safePoint = now
		if err := f.watch(changes.Options{After: after, Until: after}, time.Hour, all); want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, want)
		}
	}
}

func TestManyDeadTransactionsAreResolvedTogether(t *testing.T) {
	f := newFake(t, 1)
	for i := range 500 {
		f.locks = append(f.locks, &kvrpcpb.LockInfo{Key: fmt.Appendf(nil, "b%03d", i), LockVersion: f.timestamp()})
	}
	require.NoError(t, f.watch(f.lasting(0), 3*time.Second, all))
}

func TestALockDelaysNoOtherKey(t *testing.T) {
	f := newFake(t, 1)
	f.locks = []*kvrpcpb.LockInfo{{Key: []byte("b"), LockVersion: f.timestamp(), LockTtl: 30_000}}
	f.background(time.Second, 5, f.commit)
	require.NoError(t, f.watch(f.lasting(60), 10*time.Second, func(e changes.Event) bool {
		require.NotEqual(t, changes.Resolved, e.Kind)
		return false
	}))
}
