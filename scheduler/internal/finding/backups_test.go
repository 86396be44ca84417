package finding

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/scheduler/gc/safepoint"
)

// holdChain adds the hold of a chain whose last layer has an age.
func (w *world) holdChain(followed bool, age, life time.Duration) *safepoint.Hold {
	w.state.Holds = append(w.state.Holds, safepoint.Hold{
		Kind: safepoint.Service, Name: extpb.HoldName("20260131T023000.000Z-6ad8f45c", followed), From: "10.0.0.9",
		At: safepoint.Timestamp(dawn.Add(-age)), Expires: safepoint.Timestamp(dawn.Add(life - age)),
	})
	return &w.state.Holds[len(w.state.Holds)-1]
}

func (w *world) blockSafePoint(h *safepoint.Hold) {
	w.state.SafePoint = &SafePoint{At: safepoint.Time(h.At), Blocker: (*safepoint.Blocker)(h), Interval: 10 * time.Minute}
}

func TestTheSafePointHasTwoRoundsToFollowAChain(t *testing.T) {
	for _, blocks := range []bool{false, true} { // the new time may be older than gc.life-time too
		w := newWorld(t, 3)
		w.blockSafePoint(w.holdChain(false, day, 2*day))
		require.Empty(t, w.wait(30*time.Minute).Findings)

		w.state.Holds[0].At = safepoint.Timestamp(dawn)
		if !blocks {
			w.state.SafePoint.Blocker = nil
		}
		require.Empty(t, w.wait(19*time.Minute).Findings)
		found := w.wait(2 * time.Minute).Findings
		require.Len(t, found, 1)
		require.Contains(t, found[0].Text, "does not advance")
	}
}

func TestAChainStallsWhileTimestampsStandStill(t *testing.T) {
	w := newWorld(t, 3)
	h := w.holdChain(true, -30*day, 2*day)
	for range 3 {
		h.At++
		require.Empty(t, w.wait(4*time.Minute).Findings)
	}

	found := w.wait(150 * time.Second).Findings
	require.Len(t, found, 1)
	require.Contains(t, found[0].Text, "lacks the changes of the last 6 minutes")
}
