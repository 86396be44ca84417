package latch

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
)

func TestRangesHoldExactlyTheirKeys(t *testing.T) {
	l := New(env.Real())
	free := func() (keys string) {
		for _, key := range []string{"a", "b", "c", "d"} {
			if g, ok := l.TryAcquire([]byte(key)); ok {
				keys += key
				g.Release()
			}
		}
		return keys
	}

	wide, err := l.AcquireRange(t.Context(), []byte("b"), nil)
	require.NoError(t, err)
	narrow, err := l.AcquireRange(t.Context(), []byte("c"), []byte("d"))
	require.NoError(t, err)
	require.Equal(t, "a", free())

	wide.Release()
	require.Equal(t, "abd", free())

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err = l.AcquireRange(ended, nil, nil)
	require.ErrorIs(t, err, context.Canceled)

	narrow.Release()
	require.Equal(t, "abcd", free())
	require.Empty(t, l.last)
}
