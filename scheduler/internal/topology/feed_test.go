package topology

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/proto/topologypb"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

var smallLimits = limits{ringChanges: 16, ringBytes: 1 << 20, messageBytes: 100, progressEvery: 5 * time.Second}

// withRegions splits the world's region into n, and reports them.
func (w *world) withRegions(n int) *world {
	for i := 1; i < n; i++ {
		w.splitAt(fmt.Sprintf("%06d", i))
	}
	for _, r := range w.regions {
		w.report(r)
	}
	return w
}

// moveLeader makes one change, of the region at an index.
func (w *world) moveLeader(i int) {
	r := *w.regions[i]
	if r.Leader = r.Meta.Peers[0]; w.regions[i].Leader.Id == r.Leader.Id {
		r.Leader = r.Meta.Peers[1]
	}
	w.regions[i] = &r
	w.report(&r)
}

func noMask() *keyspace.Mask { return nil }

func (w *world) watch(after uint64, kinds ...topologypb.Kind) *Watcher {
	watcher, err := w.feed.Watch(&topologypb.WatchRequest{After: after, Kinds: kinds}, 0, noMask)
	require.NoError(w.t, err)
	return watcher
}

func TestSnapshotContinuesAfterHiddenRegions(t *testing.T) {
	w := newWorld(t, 1, smallLimits).bootstrap().withRegions(22)
	x := keyspace.NewIndex(&keyspace.Catalog{Access: keyspace.Access{Enabled: true}, Keyspaces: []keyspace.Keyspace{
		{ID: 1, Prefix: []byte("00002"), State: keyspace.Enabled, Grants: keyspace.Grants{"user": keyspace.Read}},
	}})
	watcher, err := w.feed.Watch(&topologypb.WatchRequest{Kinds: []topologypb.Kind{topologypb.Kind_REGION}}, 0,
		func() *keyspace.Mask { return x.Mask(keyspace.Caller{User: "user"}) })
	require.NoError(t, err)
	defer watcher.Close()

	var starts []string
	for m := new(Message); m.Revision == 0; {
		m = watcher.poll()
		for _, c := range m.changes {
			starts = append(starts, string(c.region.Meta.StartKey))
		}
	}
	require.Equal(t, []string{"000020", "000021"}, starts)
}

func TestStatisticsMakeNoRevision(t *testing.T) {
	w := newWorld(t, 1, smallLimits).bootstrap().withRegions(3)
	before := w.feed.Revision()
	for i := range uint64(5) {
		w.pass(time.Second)
		w.report(w.regions[1])
		stats := &pdpb.StoreStats{StoreId: w.stores[0], Available: i}
		extpb.StoreStats(stats).AddPosition(1 + i)
		_, err := w.model.StoreHeartbeat(stats)
		require.NoError(t, err)
		w.feed.PlanChanged(w.plan)
	}
	require.Equal(t, before, w.feed.Revision())
}

func TestRevisionsGrowAcrossTerms(t *testing.T) {
	w := newWorld(t, 1, smallLimits).bootstrap()
	for range 3 { // a term that outlasts its first reservation
		w.feed.ring = newRing(w.feed.Revision()+reserved/2+1, 1, 1)
		w.feed.Tick(t.Context())
	}
	last := w.feed.Revision()
	w.lead(w.now.Add(-time.Hour))
	require.Greater(t, w.feed.ring.first, last)

	last, w.kv = w.feed.Revision(), storage.NewMemory() // the scheduler is lost, and replaced at once
	require.NoError(t, storage.Replace(t.Context(), w.kv, storage.Put(storage.RevisionPath, storage.EncodeNumber(AfterLoss(w.now)))))
	w.lead(w.now)
	require.Greater(t, w.feed.ring.first, last)
	require.True(t, w.watch(w.feed.Revision()+1).poll().Snapshot, "a revision of the future is not trusted")
}

func TestOtherKindsDoNotDisplaceAWatcher(t *testing.T) {
	w := newWorld(t, 1, smallLimits).bootstrap().withRegions(2)
	stores, regions := w.watch(w.feed.Revision(), topologypb.Kind_STORE), w.watch(w.feed.Revision(), topologypb.Kind_REGION)
	for range 100 {
		w.moveLeader(0)
	}
	w.addStore()
	m := stores.poll()
	require.False(t, m.Snapshot)
	require.Len(t, m.changes, 1)
	require.True(t, regions.poll().Snapshot)
}

func TestTheRingIsBoundedInBytes(t *testing.T) {
	r := newRing(1, 100, 1000)
	for _, size := range []int{400, 400, 400, 5000, 10} { // a change above the limit stays until the next
		r.append(&change{object: object{kind: topologypb.Kind_PLAN, size: size}})
		kept := 0
		for i := range r.slots {
			if c := r.slots[i].Load(); c != nil {
				kept += c.size
			}
		}
		require.True(t, size <= kept && kept <= max(size, 1000), "%d bytes are kept", kept)
	}
}

func TestStalledWatchersKeepFewViews(t *testing.T) {
	w := newWorld(t, 1, smallLimits).bootstrap().withRegions(20)
	var stalled []*Watcher
	views := func() int {
		pinned := make(map[*snapshot]bool)
		for _, x := range stalled {
			if x.pager.view.Load() != nil {
				pinned[x.pager.snapshot] = true
			}
		}
		return len(pinned)
	}
	for i := range 100 {
		w.moveLeader(0)
		stalled = append(stalled, w.watch(0, topologypb.Kind_REGION))
		require.Zero(t, stalled[i].poll().Revision)
		require.Equal(t, min(i+1, maxViews), views())
	}
	w.moveLeader(0)
	demanding, err := w.feed.Watch(new(topologypb.WatchRequest), w.feed.Revision(), noMask)
	require.NoError(t, err)
	demanding.poll()
	require.Equal(t, w.feed.Revision(), demanding.pager.revision, "it does not share an older snapshot")

	w.pass(maxViewAge + time.Second)
	require.Zero(t, views())
	require.True(t, stalled[99].poll().Snapshot, "it begins again")
}

func TestWatchersAreLimited(t *testing.T) {
	w := newWorld(t, 1, smallLimits)
	var last *Watcher
	for range MaxWatchers {
		last = w.watch(0)
	}
	_, err := w.feed.Watch(new(topologypb.WatchRequest), 0, noMask)
	require.ErrorIs(t, err, ErrTooManyWatchers)
	last.Close()
	w.watch(0)
}

func TestWatchersWaitForTheirKinds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, smallLimits).bootstrap().withRegions(2)
		go w.feed.Run(w.feed.term)
		messages, ended := make(chan *Message, 10), make(chan error)
		watcher := w.watch(w.feed.Revision(), topologypb.Kind_STORE)
		go func() {
			ended <- watcher.Follow(t.Context(), func(m *Message) error {
				messages <- m
				return nil
			})
		}()
		expect := func(changes int, after time.Duration) {
			t.Helper()
			began, m := time.Now(), <-messages
			require.Len(t, m.changes, changes)
			require.Equal(t, w.feed.Revision(), m.Revision)
			require.Equal(t, after, time.Since(began))
			synctest.Wait()
		}
		expect(0, 0)
		w.moveLeader(0)
		expect(0, smallLimits.progressEvery)
		w.addStore()
		expect(1, 0)
		w.addStore()
		expect(1, wakeEvery)
		w.end()
		require.ErrorIs(t, <-ended, ErrEnded)
	})
}

func TestALeaderWithoutItsLeaseSendsNothing(t *testing.T) {
	w := newWorld(t, 1, smallLimits)
	w.feed.o.Valid = func() bool { return false }
	_, err := w.watch(w.feed.Revision()).Next(t.Context(), 0)
	require.ErrorIs(t, err, ErrEnded)
}

func TestWatchersShareABudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, defaultLimits)
		before, began := w.feed.Revision(), time.Now()
		w.feed.PlanChanged(make([]byte, 3<<18)) // 1 MiB in base64
		for range (burstBytes + 2*bytesPerSecond) >> 20 {
			_, err := w.watch(before).Next(t.Context(), 0)
			require.NoError(t, err)
		}
		require.InDelta(t, 2, time.Since(began).Seconds(), 0.1)

		watcher, began := w.watch(w.feed.Revision()), time.Now()
		for range messagesPerSecond / 10 {
			_, err := watcher.Next(t.Context(), 0)
			require.NoError(t, err)
		}
		require.InDelta(t, 0.1, time.Since(began).Seconds(), 0.01)
	})
}

// Readers race with a writer that overtakes them all the time. Each region's leader alternates, so
// a lost or repeated change shows as the same leader twice.
func TestConcurrentWatchersMissNothing(t *testing.T) {
	w := newWorld(t, 1, smallLimits).bootstrap().withRegions(5)
	go w.feed.Run(w.feed.term)
	ctx, stop := context.WithCancel(t.Context())
	var readers sync.WaitGroup
	for range 4 {
		watcher, leaders, paging := w.watch(0, topologypb.Kind_REGION), make(map[uint64]*metapb.Peer), false
		readers.Go(func() {
			for ctx.Err() == nil {
				m := watcher.poll()
				paging = paging || m.Snapshot
				for _, c := range m.changes {
					if !paging && !assert.NotEqual(t, leaders[c.id].Id, c.region.Leader.Id) {
						return
					}
					leaders[c.id] = c.region.Leader
				}
				paging = m.Revision == 0
			}
		})
	}
	for range 20_000 {
		w.moveLeader(w.rand.IntN(5))
	}
	stop()
	readers.Wait()
}
