package level

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSinceIsCachedExceptDuringARecovery(t *testing.T) {
	since, meanwhile := new(Since), func() {}
	get := func(atScheduler uint64) int {
		got, err := since.Get(t.Context(), func(context.Context) (uint64, error) {
			meanwhile()
			return atScheduler, nil
		})
		require.NoError(t, err)
		return int(got)
	}
	_, err := since.Get(t.Context(), func(context.Context) (uint64, error) { return 0, nil })
	require.ErrorIs(t, err, errNoSince)
	require.Equal(t, 70, get(70))
	since.SetRecovering(false)
	require.Equal(t, 70, get(71))

	since.SetRecovering(true)
	require.Equal(t, 70, get(70))
	meanwhile = func() { since.SetRecovering(false) }
	require.Equal(t, 80, get(80))
	require.Equal(t, 90, get(90), "a response from the time of the recovery is not kept")
	require.Equal(t, 90, get(91))

	require.False(t, since.SetRound(0))
	require.True(t, since.SetRound(1))
	require.Equal(t, 90, get(90))
	require.Equal(t, 100, get(100), "nothing is cached while a reset is announced")
	since.SetRound(2)
	require.Equal(t, 100, get(100))
	require.Equal(t, 100, get(101))
	since.SetRound(4)
	require.Equal(t, 110, get(110), "the store has missed the announcement")
}
