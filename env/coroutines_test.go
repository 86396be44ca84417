package env_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/latch"
)

// take has tasks pass through latches, each holding two of three keys for a moment, and
// returns in which order they did. It runs in any world.
func take(t *testing.T, e env.Env) (order []int) {
	const tasks = 6
	latches, all := latch.New(e), make([]env.Event, tasks)
	holders := 0
	for i := range tasks {
		all[i] = env.NewEvent(e)
		e.Go(func() {
			defer all[i].Wake()
			guard, err := latches.Acquire(t.Context(), fmt.Append(nil, i%3), []byte("of all"))
			if err != nil {
				t.Errorf("task %d: %v", i, err)
				return
			}
			holders++
			if err := e.Sleep(t.Context(), time.Millisecond); err != nil || holders != 1 {
				t.Errorf("task %d: %d holders, %v", i, holders, err)
			}
			order = append(order, i)
			holders--
			guard.Release()
		})
	}
	for _, done := range all {
		require.NoError(t, done.Wait(t.Context()))
	}
	return order
}

// The same code runs on goroutines and on coroutines, where the seed decides its order.
func TestTasksRunInBothWorlds(t *testing.T) {
	require.ElementsMatch(t, []int{0, 1, 2, 3, 4, 5}, take(t, env.Real()))
	orders := map[string]bool{}
	for seed := range uint64(20) {
		var once, again []int
		for _, order := range []*[]int{&once, &again} {
			began := time.Unix(1000, 0)
			w := env.NewCoroutines(began, seed)
			require.NoError(t, w.Run(func() { *order = take(t, w) }))
			require.Equal(t, 6*time.Millisecond, w.Now().Sub(began), "time passes only where tasks sleep")
			w.Close()
		}
		require.Equal(t, once, again, "seed %d", seed)
		orders[fmt.Sprint(once)] = true
	}
	require.Greater(t, len(orders), 10)
}

func TestADeadlockIsReported(t *testing.T) {
	w := env.NewCoroutines(time.Unix(0, 0), 1)
	latches := latch.New(w)
	released := 0
	lock := func(first, second string) {
		defer func() { released++ }()
		for _, key := range []string{first, second} {
			guard, err := latches.Acquire(t.Context(), []byte(key))
			require.NoError(t, err)
			defer guard.Release()
			require.NoError(t, w.Sleep(t.Context(), time.Second))
		}
	}
	w.Go(func() { lock("a", "b") })
	err := w.Run(func() { lock("b", "a") })
	var deadlock *env.Deadlock
	require.ErrorAs(t, err, &deadlock)
	require.Len(t, deadlock.Waits, 2)
	require.Contains(t, err.Error(), "latch.(*Guard).wait:")
	w.Close()
	require.Equal(t, 2, released, "deferred calls run")
}

func TestAContextEndsTheWaitOfACoroutine(t *testing.T) {
	w := env.NewCoroutines(time.Unix(0, 0), 1)
	defer w.Close()
	ctx, cancel := context.WithCancel(t.Context())
	var slept, waited error
	w.Go(func() { slept = w.Sleep(ctx, time.Hour) })
	w.Go(func() { waited = w.NewEvent().Wait(ctx) })
	require.NoError(t, w.Run(func() {
		require.NoError(t, w.Sleep(t.Context(), time.Second))
		cancel()
		require.NoError(t, w.Sleep(t.Context(), time.Second))
	}))
	require.ErrorIs(t, slept, context.Canceled)
	require.ErrorIs(t, waited, context.Canceled)
	require.Equal(t, time.Unix(2, 0), w.Now())
}

// Callbacks from outside wake tasks between two steps, and somebody else may keep the clock.
func TestCoroutinesAreSteppedByHand(t *testing.T) {
	w := env.NewCoroutines(time.Unix(0, 0), 1)
	defer w.Close()
	answer := w.NewEvent()
	var steps []string
	w.Go(func() {
		require.NoError(t, answer.Wait(t.Context()))
		steps = append(steps, "answered")
		require.NoError(t, w.Sleep(t.Context(), time.Minute))
		steps = append(steps, "awake")
	})
	for w.Step() {
	}
	require.Empty(t, steps)
	answer.Wake()
	for w.Step() {
	}
	require.Equal(t, []string{"answered"}, steps)
	next, ok := w.NextWake()
	require.True(t, ok)
	w.SetNow(next)
	require.True(t, w.Step())
	require.Equal(t, []string{"answered", "awake"}, steps)
	require.False(t, w.Step())
}

func TestAMutexIsHeldUntilATimeoutOfTheWorld(t *testing.T) {
	w := env.NewCoroutines(time.Unix(0, 0), 1)
	defer w.Close()
	mu := env.NewMutex(w)
	require.NoError(t, w.Run(func() {
		ctx, cancel := env.WithTimeout(t.Context(), w, time.Hour)
		defer cancel()
		mu.Lock()
		w.Go(func() {
			defer mu.Unlock()
			_ = w.NewEvent().Wait(ctx)
		})
		mu.Lock()
		require.Equal(t, time.Unix(3600, 0), w.Now())
		require.ErrorIs(t, context.Cause(ctx), context.DeadlineExceeded)
	}))
}
