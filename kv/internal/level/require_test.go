package level

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/feature"
)

func TestRequiredLevelRisesOnlyDuringACall(t *testing.T) {
	s := newStore(3, 2)
	s.oldest = 2
	inForce, err := s.Require(t.Context(), feature.PessimisticLocks)
	require.NoError(t, err)
	require.False(t, inForce)

	s.oldest = 3
	require.Zero(t, s.ask(t))
	require.EqualValues(t, 2, s.cluster)

	inForce, err = s.Require(t.Context(), feature.PessimisticLocks)
	require.NoError(t, err)
	require.True(t, inForce)
	require.EqualValues(t, 3, s.marked)
}

func TestCallsThatRequireALevelShareOneRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, responses := newStore(3, 2), make(chan error)
		s.o.Raise = func(context.Context, uint64) (uint64, error) { return 2, <-responses }
		results := make(chan error, 10)
		call := func(ctx context.Context) {
			_, err := s.Require(ctx, feature.PessimisticLocks)
			results <- err
		}
		go call(t.Context())
		synctest.Wait()
		ctx, leave := context.WithCancel(t.Context())
		for _, ctx := range []context.Context{ctx, t.Context(), t.Context(), t.Context(), t.Context()} {
			go call(ctx)
		}
		leave()
		require.ErrorIs(t, <-results, context.Canceled)
		synctest.Wait()

		responses <- nil
		require.NoError(t, <-results)
		synctest.Wait()
		require.Empty(t, results, "that request is older than the other calls")
		lost := errors.New("lost")
		responses <- lost
		require.ErrorIs(t, <-results, lost)
		responses <- nil
		for range 3 {
			require.NoError(t, <-results)
		}
	})
}
