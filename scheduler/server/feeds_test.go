package server_test

import (
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/scheduler/client"
	"github.com/flotillakv/flotilla/scheduler/tso"
)

func TestFeedsBeginOnce(t *testing.T) {
	t.Parallel()
	config := several(t, 1)[0]
	s := start(t, config)
	c := undecided(t, s.Addr())
	enable := func() uint64 {
		since, err := c.EnableFeeds(t.Context())
		assert.NoError(t, err)
		return since
	}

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

	c.Close()
	stopAll(s)
	c, err = client.New(t.Context(), []string{start(t, config).Addr()}, client.Options{})
	require.NoError(t, err)
	t.Cleanup(c.Close)
	require.Equal(t, times[0], enable())
}
