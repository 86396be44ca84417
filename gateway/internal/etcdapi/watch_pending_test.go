package etcdapi

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const slowRound = time.Second

// connectWithSlowRounds returns a stream that has its first watch, at revision 4.
func (r *watchRig) connectWithSlowRounds() *pipe {
	for range 3 {
		r.write(nil, "a")
	}
	r.update(func() { r.roundTime = slowRound })

	p := r.connect(r.t.Context())
	p.watch("first", 1)
	return p
}

func TestWatchesResumeWithoutARoundEach(t *testing.T) {
	withWatches(t, func(t *testing.T, r *watchRig) {
		began := time.Now()
		p := r.connectWithSlowRounds()
		for i := range maxPendingWatches {
			require.True(t, p.watch(fmt.Sprint(i), int64(1+i%5)).Created)
		}
		require.Equal(t, slowRound, time.Since(began), "only the first watch waits")

		p.watch("above the limit", 5)
		require.Equal(t, 2*slowRound, time.Since(began))
		r.write(nil, "999")
		p.expect("1000: 999@5")

		p.watch("below the limit again", 5)
		p.watch("from now on", 0)
		require.Equal(t, 3*slowRound, time.Since(began))
	})
}

func TestAPendingWatchLearnsOfAnEarlierCompaction(t *testing.T) {
	for start, want := range map[int64][]string{
		2: {"1: compacted 3"},
		3: {"1: a@3 without prev_kv", "1: a@4"},
		4: {"1: a@4"},
	} {
		withWatches(t, func(_ *testing.T, r *watchRig) {
			p := r.connectWithSlowRounds()
			r.update(func() { r.compactedElsewhere = 3 })

			p.watch("a", start)
			p.expect()
			r.pass(slowRound)
			p.expect(want...)
		})
	}
}

func TestAPendingWatchSurvivesALaterCompaction(t *testing.T) {
	for _, roundTime := range []time.Duration{slowRound, 2 * watchSyncTimeout} {
		withWatches(t, func(_ *testing.T, r *watchRig) {
			p := r.connectWithSlowRounds()
			r.update(func() { r.roundTime = roundTime })
			p.watch("a", 5)
			synctest.Wait()

			r.write(nil, "a")
			r.write(nil, "a")
			r.update(func() { r.head.Compacted = 6 })
			r.pass(watchSyncTimeout)
			p.expect("1: a@5", "1: a@6")
		})
	}
}

func TestProgressDoesNotOvertakeAPendingWatch(t *testing.T) {
	for start, events := range map[int64][]string{4: {"1: a@4"}, 2: {"1: compacted 3"}} {
		withWatches(t, func(_ *testing.T, r *watchRig) {
			p := r.connectWithSlowRounds()
			r.pass(time.Hour - slowRound - slowRound/2) // until just before the notifications
			r.update(func() { r.compactedElsewhere = 3 })
			p.watch("a", start)
			synctest.Wait()

			r.update(func() { r.roundTime = 0 })
			p.requests <- progressRequest
			r.pass(slowRound / 2)
			p.expect("0: progress 4")

			r.pass(slowRound / 2)
			p.expect(append(events, "-1: progress 4")...)
		})
	}
}

func TestACanceledPendingWatchGetsNothingMore(t *testing.T) {
	withWatches(t, func(_ *testing.T, r *watchRig) {
		p := r.connectWithSlowRounds()
		r.update(func() { r.compactedElsewhere = 3 })
		p.watch("a", 2)
		p.cancel(1)

		r.pass(slowRound)
		p.expect("1: canceled")
	})
}
