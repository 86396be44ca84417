package gc_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
	"github.com/flotillakv/flotilla/scheduler/storage"
)

var background = context.Background()

func TestABarrierDuringARoundIsHonouredOrRefused(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.settings.Enabled = false
		w.lead()
		first, second := w.ago(2*life), w.ago(3*life)
		w.duringPass = func() {
			if w.passes == 1 {
				require.NoError(t, w.hold("before publication", first, time.Hour))
			} else {
				require.ErrorContains(t, w.hold("after publication", second, time.Hour), "is behind the transaction safe point")
			}
		}
		require.NoError(t, w.c.RunRound(background))
		s := w.status()
		require.Equal(t, []uint64{3, first, first, first - 1}, []uint64{uint64(w.passes), s.Txn, s.GC, s.CollectPoint()})
		require.Equal(t, "before publication", s.Blocker.Name)

		require.NoError(t, w.c.RunRound(background))
		require.Equal(t, 4, w.passes, "a round that cannot move looks only for dead locks")

		w.duringPass = func() {}
		w.step += time.Hour
		require.NoError(t, w.c.RunRound(background))
		require.Greater(t, w.durable.Txn, first, "the barrier has expired")
		require.Nil(t, w.status().Blocker)
	})
}

func TestALiveTransactionHoldsTheSafePointForAnHour(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.lead()
		w.lock(false)
		old := w.lock(true)
		w.pass(20 * time.Minute)
		young := w.lock(true)
		w.pass(life + 39*time.Minute)
		s := w.status()
		require.Equal(t, []uint64{old, old - 1, old}, []uint64{s.Txn, s.CollectPoint(), s.Blocker.At})
		require.WithinDuration(t, safepoint.Time(old).Add(life), safepoint.Time(s.Blocker.Since), interval+time.Minute)
		require.Len(t, w.locks, 2)

		w.step += 2 * time.Minute
		require.NoError(t, w.c.RunRound(background))
		require.Equal(t, map[uint64]bool{young: true}, w.locks)
		require.Equal(t, young, w.durable.Txn)
	})
}

func TestARoundEndsYoungLocksOfDeadTransactions(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.lead()
		require.NoError(t, w.hold("backup", w.ago(2*life), safepoint.Forever))
		w.lock(false)
		alive := w.lock(true)
		w.pass(interval + 2*time.Second)
		require.Equal(t, map[uint64]bool{alive: true}, w.locks, "a barrier keeps no lock")

		require.NoError(t, w.release("backup"))
		require.NoError(t, w.c.RunRound(background))
		s := w.status()
		require.WithinDuration(t, w.Now().Add(-life), safepoint.Time(s.CollectPoint()), time.Second)
		require.Less(t, s.LocksEnded, s.Txn, "the pass does not count for the collect point")
		require.Nil(t, s.Blocker)
	})
}

func TestCollectionDoesNotDependOnThePassOverYoungLocks(t *testing.T) {
	for name, hangs := range map[string]time.Duration{"it fails": 0, "it hangs": 24 * time.Hour} {
		inWorld(t, 1, func(w *world) {
			tried := 0
			w.stuck = func(ctx context.Context) error {
				tried++
				return errors.Join(errFault, w.Sleep(ctx, hangs))
			}
			w.lead()
			w.pass(3*interval + 2*time.Minute)
			s := w.status()
			require.Equal(t, 3, tried, name)
			require.Equal(t, gc.Progress{}, s.Progress, name)
			require.Greater(t, s.CollectPoint(), w.ago(life+interval), name)
		})
	}
}

// A region without garbage has no floor, so it takes locks that are older than the safe point.
func TestAnOverdueLockBelowTheSafePointIsEnded(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.lead()
		w.pass(3 * interval)
		w.belated = w.ago(life + 2*time.Hour)
		w.locks[w.belated] = true
		w.step += interval
		require.NoError(t, w.c.RunRound(background))
		require.Empty(t, w.locks)
		require.Greater(t, w.durable.CollectPoint(), w.ago(life+time.Minute))
	})
}

func TestAClientsSafePointWaitsForOurPass(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.settings.Enabled, w.storesDown = false, true
		w.lead()
		w.pass(time.Hour)
		require.Zero(t, w.passes)

		target := w.now()
		require.NoError(t, w.advance(target))
		w.pass(10 * time.Minute)
		s := w.status()
		require.Equal(t, []uint64{target, 0}, []uint64{s.GC, s.CollectPoint()})
		require.Contains(t, s.Failure, "end old locks: planted fault")
		require.InDelta(t, 15, s.Failures, 2, "the pause doubles up to a minute")

		w.storesDown = false
		w.lead()
		w.pass(time.Second)
		s = w.status()
		require.Equal(t, []uint64{target, target - 1}, []uint64{s.GC, s.CollectPoint()})
		require.Empty(t, s.Failure)

		alive := w.lock(true)
		target = w.now() + 1<<18
		w.pass(time.Second)
		require.NoError(t, w.advance(target))
		w.pass(200 * time.Millisecond)
		require.Equal(t, alive-1, w.durable.CollectPoint(), "the pass starts at once, and spares a live transaction")
		w.locks[alive] = false
		w.pass(5 * time.Second)
		require.Equal(t, target-1, w.durable.CollectPoint())
	})
}

func TestRoundsFollowTheInterval(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.raw = true
		w.lead()
		w.pass(3 * interval)
		require.ErrorContains(t, w.c.RunRound(background), "holds no transactions")
		require.Empty(t, w.value(storage.GCPointsPath))

		w.raw = false
		for range 31 { // restarts neither delay nor add rounds
			w.lead()
			w.pass(interval/10 + time.Second)
		}
		require.Equal(t, 3*3, w.passes)
	})
}

func TestALateWriteCannotRemoveARenewedBarrier(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.raw = true
		w.lead()
		at := w.now()
		require.NoError(t, w.hold("b", at, safepoint.Forever))
		w.faults = 1
		require.ErrorIs(t, w.release("b"), errFault)
		w.faults = 0
		require.NoError(t, w.hold("b", at, safepoint.Forever))
		w.deliver()
		w.lead()
		require.Len(t, w.status().Holds, 1)
	})
}

func TestAnEndedTermChangesNothing(t *testing.T) {
	inWorld(t, 1, func(w *world) {
		w.lead()
		old := w.c
		w.lead()
		_, err := old.Change(background, func(*safepoint.State, uint64) error { return nil })
		require.ErrorIs(t, err, storage.ErrGuardLost)
		require.ErrorContains(t, old.RunRound(background), "stopped leading")
	})
}

// Earlier releases let clients write anything to the published key.
func TestThePublishedKeyOfAnEarlierRelease(t *testing.T) {
	for stored, want := range map[string]string{"42": "42", "hello": "0", "18000000000000000000": "0"} {
		inWorld(t, 1, func(w *world) {
			w.put(storage.SafePointPath, stored)
			w.lead()
			require.Equal(t, want, w.value(storage.SafePointPath))
			require.Zero(t, w.c.Points().CollectPoint())
		})
	}
}

func (w *world) put(key, value string) {
	_, err := w.Memory.Commit(background, storage.Txn{Then: []storage.Op{storage.Put(key, []byte(value))}})
	require.NoError(w.t, err)
}

func TestFormat(t *testing.T) {
	const (
		points   = `{"txn_safe_point":9,"gc_safe_point":8,"locks_ended":7,"last_round":6,"spared":10,"spared_since":11}`
		holdPath = "/flotilla/gc/hold/global/a/b"
		hold     = `{"kind":"global barrier","name":"a/b","from":"h","at":12,"since":5,"expires":18446744073709551615}`
	)
	inWorld(t, 1, func(w *world) {
		w.put("/flotilla/gc/points", points)
		w.put(holdPath, hold)
		w.lead()
		require.Equal(t, safepoint.State{
			Points: safepoint.Points{Txn: 9, GC: 8, LocksEnded: 7, LastRound: 6, Spared: 10, SparedSince: 11},
			Holds:  []safepoint.Hold{{Kind: safepoint.GlobalBarrier, Name: "a/b", From: "h", At: 12, Since: 5, Expires: safepoint.Never}},
		}, w.status().State)
		w.stop()

		for _, damage := range [][3]string{
			{storage.GCPointsPath, `{`, points},
			{storage.GCPointsPath, `{"txn_safe_point":1,"gc_safe_point":2}`, points},
			{storage.GCPointsPath, `{"txn_safe_point":13}`, points},
			{holdPath, `{"name":"other","at":12}`, hold},
		} {
			w.put(damage[0], damage[1])
			_, err := gc.Open(background, gc.Options{KV: w})
			require.ErrorAs(t, err, new(*storage.Corrupt), damage[1])
			w.put(damage[0], damage[2])
		}
	})
}
