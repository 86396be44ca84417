package tso_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/tso"
)

func TestReleasedTermLeavesNothingToWaitFor(t *testing.T) {
	r := newRig()
	old := r.open(t)
	last, err := old.Get(t.Context(), 1)
	require.NoError(t, err)
	require.NoError(t, old.Release(t.Context(), r.kv))

	_, err = old.Get(t.Context(), 1)
	require.ErrorIs(t, err, tso.ErrNotLeader)
	require.ErrorIs(t, old.Pass(t.Context(), last.Uint64()), tso.ErrNotLeader)

	next, err := r.open(t).Get(t.Context(), 1)
	require.NoError(t, err)
	require.Equal(t, last.Physical+1, next.Physical)
}

func TestDelayIsAtMostOneWindow(t *testing.T) {
	now := time.Unix(1_700_000_000, 0)
	for ahead, want := range map[time.Duration]time.Duration{
		-time.Hour: 0, 0: 0, time.Second: time.Second, window: window, window + time.Second: window, time.Hour: 0,
	} {
		require.Equal(t, want, tso.Delay(now.Add(ahead), now, window), ahead)
	}
}
