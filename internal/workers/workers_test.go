package workers

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

type task func(context.Context)

func (f task) Serve(ctx context.Context) { f(ctx) }

// serve returns how long 64 tasks take, and on how many goroutines they run.
func serve(t *testing.T, each task) (took time.Duration, goroutines int) {
	synctest.Test(t, func(t *testing.T) {
		started, done := make(chan struct{}, 64), make(chan struct{}, 64)
		var start func([]task)
		start = func(tasks []task) {
			started <- struct{}{}
			go InTurn(t.Context(), tasks, start)
		}
		began := time.Now()
		start(slices.Repeat([]task{func(ctx context.Context) { each(ctx); done <- struct{}{} }}, 64))
		for range 64 {
			<-done
		}
		synctest.Wait()
		require.Empty(t, done, "each task runs once")
		took, goroutines = time.Since(began), len(started)
	})
	return took, goroutines
}

func TestQuickTasksShareAGoroutine(t *testing.T) {
	_, goroutines := serve(t, func(ctx context.Context) { _ = ctx.Err() })
	require.Equal(t, 1, goroutines)
}

func TestTasksThatWaitDoSoTogether(t *testing.T) {
	took, _ := serve(t, func(ctx context.Context) {
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
		}
	})
	require.Equal(t, time.Second, took)
}

// Reads from a disk do not wait under their context.
func TestSlowTasksSpreadOverGoroutines(t *testing.T) {
	took, _ := serve(t, func(context.Context) { <-time.After(time.Millisecond) })
	require.Equal(t, 7*time.Millisecond, took)
}

type group struct {
	timeout  time.Duration
	commands int
}

func (g group) Size() (time.Duration, int) { return g.timeout, g.commands }

func TestRunsKeepToTheirLimits(t *testing.T) {
	groups := []group{{0, 1}, {0, 2}, {0, 1}, {1, 1}, {1, 9}, {1, 3}}
	require.Equal(t, [][]group{groups[:2], groups[2:3], groups[3:4], groups[4:5], groups[5:]}, slices.Collect(Runs(groups, 3)))
}
