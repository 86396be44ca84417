package loop_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/raftstore/loop"
)

func TestWorkerKeepsOrderAndItsLimit(t *testing.T) {
	var done []int
	w := loop.NewWorker(3, func(_ context.Context, i int) { done = append(done, i) })
	for i := range 5 {
		require.Equal(t, i < 3, w.Offer(i))
	}
	for w.Step(t.Context()) {
	}
	require.Equal(t, []int{0, 1, 2}, done)
	require.True(t, w.Offer(9))
	w.Close()
	require.False(t, w.Step(t.Context()))
	require.False(t, w.Offer(10))
}

func TestWorkerRunsUntilItsContextEnds(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan int)
	w := loop.NewWorker(3, func(_ context.Context, i int) { done <- i })
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		w.Run(ctx)
	}()
	require.True(t, w.Offer(1))
	require.Equal(t, 1, <-done)
	require.True(t, w.Offer(2))
	require.Equal(t, 2, <-done)
	cancel()
	<-ended
	require.False(t, w.Offer(3))
}
