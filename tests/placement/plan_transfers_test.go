package placement

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

// A move outlasts the pause or cancellation of its plan, which then does not simply try again.
func TestACanceledTransferSaysWhatItsPlanDoesNext(t *testing.T) {
	w := planWorld(t, 6, 100, "c")
	w.commit(join(7), drain(1))
	w.awaitShare(0.2)
	impatient, stop := context.WithCancel(t.Context()) // the world's time stands still during the call
	stop()
	cancelOne := func() string {
		for _, x := range w.c.Transfers(100).Transfers {
			if done, err := w.c.CancelTransfer(impatient, x.RegionID); x.Cause == "plan" && err == nil {
				return done.Then
			}
		}
		return "no transfer could be canceled"
	}
	require.Contains(t, cancelOne(), "flotilla plan pause stops that")
	require.NoError(t, w.c.Planner().Pause(t.Context()))
	require.Contains(t, cancelOne(), "after flotilla plan resume")
	require.NoError(t, w.c.Planner().Cancel(t.Context()))
	require.Contains(t, cancelOne(), "its plan has ended")
}
