package feed

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// watching returns a store with a watch of all keys that has begun.
func watching(t *testing.T) (*store, *stream) {
	s := newStore(t, 1, 1<<20, 100, Limits{})
	c := s.watch(Watcher{}, &feedpb.Range{})
	s.pass(time.Second)
	return s, c
}

func TestIdleWatchReadsNothing(t *testing.T) {
	s, c := watching(t)
	hurries, began := s.hurries, s.now()
	s.pass(3 * time.Second)
	require.Greater(t, c.resolved, began)
	require.Equal(t, hurries, s.hurries)
	require.Zero(t, s.views)

	s.pass(slowDownAfter * idleInterval)
	responses := 0
	c.receive = func(*feedpb.WatchResponse) { responses++ }
	s.pass(20 * time.Second)
	require.InDelta(t, 10, responses, 1)
}

func TestChangesAndNeededTimesDoNotWaitForTheNextRound(t *testing.T) {
	s, c := watching(t)
	s.pass(100 * time.Millisecond)
	s.lock("a", "1")()
	s.pass(2 * busyInterval)
	require.Equal(t, []string{"a=1"}, c.changes)

	needed := s.now()
	require.NoError(t, c.Add(&feedpb.WatchRequest{Needed: needed}))
	s.pass(3 * busyInterval)
	require.GreaterOrEqual(t, c.resolved, needed)
}

func TestSplitsAndMergesNeedNoScan(t *testing.T) {
	s, c := watching(t)
	s.feed.scans.Add(1) // none is possible
	for _, bounds := range [][]string{{"b"}, nil} {
		s.lock("a", "1")()
		s.lock("c", "1")()
		s.divide(bounds...)
		s.pass(time.Second)
	}
	require.Len(t, c.changes, 4)
	require.Len(t, c.spans, 1)
}

func TestLockHoldsBackOnlyItsRegion(t *testing.T) {
	s, c := watching(t)
	s.divide("m")
	commit := s.lock("a", "1")
	s.lock("b", "2")()
	s.lock("z", "3")()
	s.pass(10 * time.Second)
	require.Equal(t, []string{"z=3"}, c.changes)
	require.InDelta(t, 8, len(c.locks), 2)
	require.Equal(t, "a", string(c.locks[0].Key))
	require.Less(t, c.resolved, commit().Commit)
	s.pass(time.Second)
	require.Equal(t, []string{"z=3", "a=1", "b=2"}, c.changes)
}

func TestWatchBelowTheFloorFails(t *testing.T) {
	s, live := watching(t)
	s.floor = s.now()
	below, at := s.watch(Watcher{}, &feedpb.Range{After: s.floor - 1}), s.watch(Watcher{}, &feedpb.Range{After: s.floor})
	s.pass(time.Second)
	require.ErrorAs(t, below.err, new(*request.TooOld))
	require.NoError(t, at.err)

	s.lock("a", strings.Repeat("long", 1000))()
	s.floor = s.now()
	s.pass(time.Second)
	require.ErrorAs(t, live.err, new(*request.TooOld), "the buffer does not hold long values")
}

func TestTheFloorOfARecoveryResetsWatches(t *testing.T) {
	s, live := watching(t)
	before := s.now()
	s.lock("a", "1")()
	s.pass(time.Second)

	s.floor = s.now()
	s.since = s.now()
	resumed := s.watch(Watcher{}, &feedpb.Range{After: before})
	s.pass(3 * time.Second)
	require.NoError(t, errors.Join(live.err, resumed.err))
	require.Equal(t, []int{1, 1}, []int{live.resets, resumed.resets})

	s.collectPoint = s.floor
	collected := s.watch(Watcher{}, &feedpb.Range{After: before})
	s.pass(time.Second)
	require.ErrorAs(t, collected.err, new(*request.TooOld))
}

func TestResets(t *testing.T) {
	s, c := watching(t)
	neighbour := s.watch(Watcher{}, &feedpb.Range{Start: []byte("b")})
	s.pass(time.Second)
	s.deleteRange(engine.Write, "a", "b")
	s.pass(time.Second)
	require.Equal(t, []int{1, 0}, []int{c.resets, neighbour.resets})

	s.since++ // the checkpoints have passed it
	s.pass(2 * time.Second)
	require.Equal(t, []int{2, 1}, []int{c.resets, neighbour.resets})
}

func TestWatchStopsAtUntil(t *testing.T) {
	s, _ := watching(t)
	c, until := s.watch(Watcher{}, &feedpb.Range{After: s.now()}), s.lock("a", "1")().Commit
	require.NoError(t, c.Add(&feedpb.WatchRequest{Until: until}))
	s.lock("a", "2")()
	s.pass(10 * time.Second)
	require.Equal(t, []string{"a=1"}, c.changes)
	require.Equal(t, until, c.resolved)
	require.Empty(t, c.ended)
}

func TestRangesEndThatTheStoreCannotAdvance(t *testing.T) {
	s, c := watching(t)
	parent := s.regions[0].Id
	s.divide("g", "m")
	s.regions[0].Id = parent
	s.regions = slices.Delete(s.regions, 1, 2)
	late := s.watch(Watcher{}, &feedpb.Range{})
	s.pass(time.Second)
	require.Len(t, late.ended, 1)
	require.Empty(t, c.ended, "the other part of the split may still appear")
	s.pass(splitReplicaTimeout)
	require.Len(t, c.ended, 1)
	require.Equal(t, "g m", fmt.Sprintf("%s %s", c.ended[0].Start, c.ended[0].End))

	s.frozen = true
	s.pass(stalledReplicaTimeout + 3*idleInterval)
	require.Len(t, c.ended, 3)
	require.Zero(t, s.feed.rangeBytes.total)
}

func TestRangesEndSoonAfterTheirReplicaIsRemoved(t *testing.T) {
	s, c := watching(t)
	regions := s.regions

	// A merge hides a replica for a moment, and an earlier moment does not count.
	for range 3 {
		s.regions = nil
		require.NoError(t, c.Add(&feedpb.WatchRequest{}))
		s.pass(removedReplicaTimeout / 2)
		s.regions = regions
		s.pass(time.Second)
	}
	require.Empty(t, c.ended)

	s.regions = nil
	s.pass(1500 * time.Millisecond)
	require.Len(t, c.ended, 1)
}

func TestSlowWatcherAdvancesInBoundedMemory(t *testing.T) {
	const limit = 2 << 10
	s := newStore(t, 1, limit, 100, Limits{})
	s.divide("3", "6")
	fast, slow := s.watch(Watcher{}, &feedpb.Range{After: s.now()}), s.watch(Watcher{}, &feedpb.Range{After: s.now()})
	slow.receive = func(*feedpb.WatchResponse) { s.sleep(time.Second) }
	for i := range 2000 {
		s.lock(fmt.Sprint(i%10), "value")()
		s.pass(10 * time.Millisecond)
		require.LessOrEqual(t, s.feed.opts.Buffer.Bytes(), int64(limit))
	}
	require.Greater(t, len(fast.changes), 1800)
	require.Greater(t, len(slow.changes), 1500)
}

func TestAccess(t *testing.T) {
	s, _ := watching(t)
	s.divide("m")
	s.lock("a", "1")()
	s.lock("y", "1")()
	var refusal error
	access := Undecided
	c := s.watch(Watcher{Admit: func(r *metapb.Region) (Access, error) {
		if len(r.StartKey) > 0 {
			return Empty, nil
		}
		return access, refusal
	}}, &feedpb.Range{Contents: true})
	s.pass(time.Second)
	require.Empty(t, c.changes)
	require.Zero(t, c.resolved)

	access = Readable
	last := s.lock("z", "1")()
	s.pass(3 * time.Second)
	require.Greater(t, c.resolved, last.Commit)

	refusal = errors.New("revoked")
	s.lock("b", "1")()
	s.pass(time.Second)
	require.Equal(t, refusal, c.err)
	require.Equal(t, []string{"a=1"}, c.changes)
}

func TestRefusals(t *testing.T) {
	s := newStore(t, 1, 1<<20, 100, Limits{Watches: 3, RangeBytes: 40 * spanBytes})
	overlapping := s.watch(Watcher{}, &feedpb.Range{End: []byte("c")}, &feedpb.Range{Start: []byte("b")})
	future, other := s.watch(Watcher{}, &feedpb.Range{After: s.now() + 1000*base.Millisecond}), s.watch(Watcher{})
	_, err := s.feed.Open(Watcher{})
	require.ErrorIs(t, err, ErrFull)
	for text, ranges := range map[string][]*feedpb.Range{
		"does not end after": {{Start: []byte("b"), End: []byte("b")}},
		"is longer than":     {{Start: make([]byte, maxBoundBytes+1)}},
		"too many ranges":    make([]*feedpb.Range, 11),
	} {
		require.ErrorContains(t, other.Add(&feedpb.WatchRequest{Ranges: ranges}), text)
	}
	other.cancel()
	s.pass(time.Second)
	require.ErrorContains(t, overlapping.err, "overlap")
	require.ErrorContains(t, future.err, "in the future")
	require.Zero(t, s.feed.rangeBytes.total+s.feed.watches.Load())
	require.Nil(t, s.feed.opts.Buffer.spans)
}

func TestVersionAheadOfTheScheduler(t *testing.T) {
	s := newStore(t, 1, 1<<20, 100, Limits{})
	after := s.now()
	s.write(func(w *mvcc.Writes) {
		w.CommitUnlocked(encoded("a"), mvcc.Lock{Kind: mvcc.Put, Start: after, Value: []byte("1")}, mvcc.Front{}, after+500*base.Millisecond)
	})
	c := s.watch(Watcher{}, &feedpb.Range{After: after})
	s.pass(3 * time.Second)
	require.Equal(t, []string{"a=1"}, c.changes)
}

// A restart forgets the largest commit time, which the scheduler may not have reached yet.
func TestVersionAheadOfTheSchedulerFromBeforeARestart(t *testing.T) {
	s := newStore(t, 1, 1<<20, 100, Limits{})
	s.clock = s.now() + 10_000*base.Millisecond // it stands still for ten seconds
	after := s.now()
	s.write(func(w *mvcc.Writes) {
		w.CommitUnlocked(encoded("a"), mvcc.Lock{Kind: mvcc.Put, Start: after, Value: []byte("1")}, mvcc.Front{}, after+50*base.Millisecond)
	})

	restarted := s.now()
	s.feed.opts.Buffer.maxCommit.Store(0)
	s.feed.opts.RestartedAt = func() uint64 { return restarted }

	c := s.watch(Watcher{}, &feedpb.Range{After: after})
	s.lock("b", "2")()
	s.pass(4 * time.Second)
	require.Equal(t, []string{"b=2"}, c.changes, "the watch advances while the clock stands still")

	s.pass(10 * time.Second)
	require.Equal(t, []string{"b=2", "a=1"}, c.changes)
}

func TestWatchBeginsWhileTheSchedulersClockStandsStill(t *testing.T) {
	s := newStore(t, 1, 1<<20, 100, Limits{})
	s.clock = s.now() + 3_600_000*base.Millisecond
	c := s.watch(Watcher{}, &feedpb.Range{})
	s.pass(time.Second)
	require.NotZero(t, c.resolved)
}

// The deletion of a range begins with its locks, whose transactions may be committed.
func TestDeletedLockIsAReset(t *testing.T) {
	s, c := watching(t)
	for resets := range 2 {
		s.lock("a", "1")
		if resets > 0 {
			s.deletedAt = s.now()
		}
		s.write(func(w *mvcc.Writes) { w.Unlock(encoded("a")) })
		s.pass(3 * time.Second)
		require.Equal(t, resets, c.resets)
	}
}

func TestWatchRespondsWhileItWaitsForAScan(t *testing.T) {
	s, _ := watching(t)
	s.feed.scans.Add(1)
	c, responses := s.watch(Watcher{}, &feedpb.Range{Contents: true}), 0
	c.receive = func(*feedpb.WatchResponse) { responses++ }
	s.pass(10 * time.Second)
	require.GreaterOrEqual(t, responses, 9)
	require.Zero(t, c.resets)
	s.feed.scans.Add(-1)
	s.pass(time.Second)
	require.Equal(t, 1, c.resets)
}
