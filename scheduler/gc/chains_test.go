package gc_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

// holdService sets a service safe point. The world checks at every write that it is not passed.
func (w *world) holdService(name string, at uint64) {
	require.NoError(w.t, w.change(func(s *safepoint.State, now uint64) (err error) {
		w.holds[name], err = s.SetHold(now, safepoint.Hold{Kind: safepoint.Service, Name: name, At: at}, 48*time.Hour)
		return err
	}))
}

func (w *world) roundAfter(d time.Duration) {
	w.step += d
	require.NoError(w.t, w.c.RunRound(background))
}

func TestAChainHoldsTheSafePointButProtectsNoOverdueTransaction(t *testing.T) {
	for _, followed := range []bool{false, true} {
		inWorld(t, 1, func(w *world) {
			w.settings.Enabled, w.chained = false, true
			w.lead()
			old := w.lock(true)
			w.holdService(extpb.HoldName("id", followed), old)
			w.step += 20 * time.Minute
			young := w.lock(true)

			w.roundAfter(life + 39*time.Minute)
			require.Len(t, w.locks, 2)
			w.roundAfter(2 * time.Minute)
			require.Equal(t, map[uint64]bool{young: true}, w.locks)
			w.roundAfter(45 * time.Hour)
			require.Empty(t, w.locks)

			require.NoError(t, w.advance(w.now()))
			require.Equal(t, []uint64{old, old}, []uint64{w.durable.Txn, w.durable.GC})
		})
	}
}

func TestOtherHoldsProtectATransactionBehindAChain(t *testing.T) {
	for name, protect := range map[string]func(w *world, start uint64){
		"a service safe point": func(w *world, start uint64) { w.holdService("job", start) },
		"a barrier during the pass": func(w *world, start uint64) {
			w.duringPass = func() { require.NoError(t, w.hold("job", start, time.Hour)) }
		},
	} {
		inWorld(t, 1, func(w *world) {
			w.settings.Enabled, w.chained = false, true
			w.lead()
			w.holdService(extpb.HoldName("id", true), w.now())
			w.lock(true)
			protected := w.lock(true)
			w.roundAfter(life + time.Minute)

			protect(w, protected)
			w.roundAfter(24 * time.Hour)
			require.Equal(t, map[uint64]bool{protected: true}, w.locks, name)
		})
	}
}
