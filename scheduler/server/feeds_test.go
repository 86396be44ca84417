package server_test

import (
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/tso"
)

func TestFeedsBeginOnceEveryStoreHasTheLevel(t *testing.T) {
	t.Parallel()
	config := several(t, 1)[0]
	s := start(t, config)
	c := undecided(t, s.Addr())
	store, err := newStore(t, c, kind.Undecided)
	require.NoError(t, err)
	register := func(level uint64) {
		store.XXX_unrecognized = kind.Append(kind.AppendLevel(nil, level), kind.Undecided)
		require.NoError(t, c.PutStore(t.Context(), store))
	}
	enable := func() uint64 {
		since, err := c.EnableFeeds(t.Context())
		assert.NoError(t, err)
		return since
	}
	register(4)
	require.Zero(t, enable())
	register(5)
	level, err := c.RaiseLevel(t.Context(), 0)
	require.NoError(t, err)
	require.Zero(t, level)

	physical, logical, err := c.GetTS(t.Context())
	require.NoError(t, err)
	var stores sync.WaitGroup
	times := make([]uint64, 8)
	for i := range times {
		stores.Go(func() { times[i] = enable() })
	}
	stores.Wait()
	require.Len(t, slices.Compact(times), 1)
	require.Greater(t, times[0], tso.Timestamp{Physical: physical, Logical: logical}.Uint64())
	require.Equal(t, "flotilla scheduler, format 6\n", ident(t, config.DataDir))

	c.Close()
	stopAll(s)
	c, err = client.New(t.Context(), []string{start(t, config).Addr()}, client.Options{})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	require.Equal(t, times[0], enable())
}
