package latch

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
)

// Commands with overlapping key sets never run together and never deadlock, also when
// some of them give up.
func TestOneHolderAtATime(t *testing.T) {
	l := New(env.Real())
	keys := make([][]byte, 8)
	holders := make([]atomic.Int32, len(keys))
	for i := range keys {
		keys[i] = fmt.Appendf(nil, "key %d", i)
	}
	var done sync.WaitGroup
	for range 8 {
		done.Go(func() {
			for range 1000 {
				picked := rand.Perm(len(keys))[:1+rand.IntN(4)]
				var mine [][]byte
				for _, i := range picked {
					mine = append(mine, keys[i], keys[i]) // a key given twice is one latch
				}
				ctx, cancel := context.WithCancel(t.Context())
				if rand.IntN(2) == 0 {
					go cancel()
				}
				g, err := l.Acquire(ctx, mine...)
				cancel()
				if err != nil {
					continue
				}
				for _, i := range picked {
					if holders[i].Add(1) != 1 {
						t.Error("two holders")
					}
				}
				for _, i := range picked {
					holders[i].Add(-1)
				}
				go g.Release()
				g.Release()
			}
		})
	}
	done.Wait()
	g, err := l.Acquire(t.Context(), keys...)
	require.NoError(t, err)
	require.Len(t, l.last, len(keys))
	g.Release()
	require.Empty(t, l.last, "nothing is kept for a key that nobody holds")
}

func TestWaitersAreServedInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(env.Real())
		first, err := l.Acquire(t.Context(), []byte("k"))
		require.NoError(t, err)
		var order []int
		for i := range 5 {
			go func() {
				g, err := l.Acquire(t.Context(), fmt.Append(nil, i), []byte("k"))
				if err != nil {
					t.Error(err)
					return
				}
				order = append(order, i)
				g.Release()
			}()
			synctest.Wait()
		}
		first.Release()
		synctest.Wait()
		require.Equal(t, []int{0, 1, 2, 3, 4}, order)
		require.Empty(t, l.last)
	})
}

// A command that gives up holds none of its keys, wherever it stands in their queues, and
// the commands after it proceed.
func TestCancelledWaiterHoldsNothing(t *testing.T) {
	a, b, c := []byte("a"), []byte("b"), []byte("c")
	synctest.Test(t, func(t *testing.T) {
		l := New(env.Real())
		holder, err := l.Acquire(t.Context(), b)
		require.NoError(t, err)

		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		go func() { // first of a and c, second of b
			_, err := l.Acquire(ctx, a, b, c)
			if err != context.DeadlineExceeded {
				t.Errorf("got %v", err)
			}
		}()
		synctest.Wait()
		next, err := l.Acquire(t.Context(), c, a) // waits until the other gives up
		require.NoError(t, err)
		require.ErrorIs(t, ctx.Err(), context.DeadlineExceeded)
		next.Release()

		_, err = l.Acquire(ctx, a)
		require.ErrorIs(t, err, context.DeadlineExceeded, "an ended context gets no latch, not even a free one")
		holder.Release()
		require.Empty(t, l.last)
	})
}

// The turn may come together with the cancellation; then it is passed on.
func TestTurnOfACancelledWaiterIsPassedOn(t *testing.T) {
	l := New(env.Real())
	holder, waiter, next := l.enqueue([][]byte{{1}}, false), l.enqueue([][]byte{{1}}, false), l.enqueue([][]byte{{1}}, false)
	holder.Release()
	require.NoError(t, waiter.ready.Wait(t.Context()))
	waiter.Release()
	require.NoError(t, next.ready.Wait(t.Context()))
	next.Release()
	require.Empty(t, l.last)
}

// A waiter that gives up does not let the next one in beside the holder.
func TestCancelledWaiterPassesNoTurnOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := New(env.Real())
		holder, waiter, next := l.enqueue([][]byte{{1}}, false), l.enqueue([][]byte{{1}}, false), l.enqueue([][]byte{{1}}, false)
		waiter.Release()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		require.ErrorIs(t, next.ready.Wait(ctx), context.DeadlineExceeded)
		holder.Release()
		require.NoError(t, next.ready.Wait(t.Context()))
		next.Release()
		require.Empty(t, l.last)
	})
}

// Random commands join and leave one queue. The holders are always its first command, or all shared
// commands that no exclusive one precedes.
func TestSharedHoldersAreTheFrontOfTheQueue(t *testing.T) {
	l, random := New(env.Real()), rand.New(rand.NewPCG(1, 2))
	var queue []*Guard
	for range 20_000 {
		if i := random.IntN(8); i < len(queue) {
			queue[i].Release()
			queue = slices.Delete(queue, i, i+1)
		} else {
			queue = append(queue, l.enqueue([][]byte{{1}}, random.IntN(3) > 0))
		}

		allShared := true
		for i, g := range queue {
			allShared = allShared && g.shared
			require.Equal(t, i == 0 || allShared, g.waiting == 0, "command %d of %d", i, len(queue))
		}
	}
}

// The caller may use the memory of its keys again while it holds them.
func TestKeysAreCopied(t *testing.T) {
	l := New(env.Real())
	key := []byte("a")
	g, err := l.Acquire(t.Context(), key)
	require.NoError(t, err)
	key[0] = 'b'
	g.Release()
	require.Empty(t, l.last)
}

func BenchmarkFreeLatch(b *testing.B) {
	l := New(env.Real())
	key := []byte("a key of some length")
	b.ReportAllocs()
	for b.Loop() {
		g, _ := l.Acquire(b.Context(), key)
		g.Release()
	}
}
