package fair

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

func hold(p *Pool, application string) *Hold { return new(p.For(application)) }

func mustHold(t *testing.T, p *Pool, application string, total int64) *Hold {
	t.Helper()
	h := hold(p, application)
	require.True(t, h.Try(total))
	return h
}

// beginWait returns when the hold has its total or waits for it. It needs a bubble of synctest.
func beginWait(t *testing.T, h *Hold, total int64) <-chan error {
	result := make(chan error, 1)
	go func() { result <- h.Wait(t.Context(), total) }()
	synctest.Wait()
	return result
}

// settled returns whether a wait has succeeded, once all goroutines are blocked.
func settled(result <-chan error) bool {
	synctest.Wait()
	return len(result) > 0 && <-result == nil
}

func TestWorkedExample(t *testing.T) {
	p, open := NewPool(170), map[string]int{}
	connect := func(application string, n int) {
		for range n {
			if h := hold(p, application); h.Try(1) {
				open[application]++
				h.Offer(0, func() { open[application]-- })
			}
		}
	}

	connect("A", 1000)
	require.Equal(t, map[string]int{"A": 160}, open)
	connect("B", 9)
	require.Equal(t, map[string]int{"A": 160, "B": 9}, open)
	connect("B", 41)
	connect("A", 1000)
	require.Equal(t, map[string]int{"A": 116, "B": 50}, open)
	connect("B", 1000)
	connect("A", 1000)
	require.Equal(t, map[string]int{"A": 82, "B": 82}, open)
}

func TestWaitersOfOneApplicationDelayNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(1000)
		first := mustHold(t, p, "A", 600)
		second := beginWait(t, hold(p, "A"), 600)

		mustHold(t, p, "B", 300).Release()
		mustHold(t, p, "A", 10).Release()
		require.False(t, hold(p, "A").Try(100), "it would pass a waiter of its own application")

		require.False(t, settled(second))
		first.Release()
		require.True(t, settled(second))
	})
}

func TestALargeRequestIsNotStarved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(1000)
		var lists []*Hold
		for range 9 {
			lists = append(lists, mustHold(t, p, "A", 100))
		}
		page := beginWait(t, hold(p, "B"), 400)

		for _, h := range lists[:4] {
			require.False(t, settled(page))
			h.Release()
			require.False(t, h.Try(100), "it would take back what B waits for")
		}
		require.True(t, settled(page))
	})
}

func TestOffersAreRevokedAfterTheirGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := NewPool(1000), time.Now()
		var revoked []int
		for i := range 3 {
			h := mustHold(t, p, "A", 300)
			h.Offer(time.Minute, func() { revoked = append(revoked, i) })
			if i == 0 {
				h.Keep()
			}
		}

		require.NoError(t, hold(p, "B").Wait(t.Context(), 200))
		synctest.Wait()
		require.Equal(t, time.Minute, time.Since(began))
		require.Equal(t, []int{1}, revoked)
		require.False(t, hold(p, "B").Try(450), "B would then hold more than A does")
	})
}

func TestStalledHoldsGiveWay(t *testing.T) {
	p, revoked := NewPool(1000), map[string]bool{}
	offer := func(application string, total int64) *Hold {
		h := mustHold(t, p, application, total)
		h.Offer(0, func() { revoked[application] = true })
		return h
	}

	offer("modest", 5).MarkStalled()
	frozen := offer("A", 500)
	require.False(t, hold(p, "A").Try(600))
	require.False(t, hold(p, "B").Try(600))
	require.Empty(t, revoked)

	frozen.MarkStalled()
	mustHold(t, p, "A", 600).Release()
	require.Equal(t, map[string]bool{"A": true}, revoked)

	offer("C", 500).MarkStalled()
	mustHold(t, p, "B", 600)
	require.Equal(t, map[string]bool{"A": true, "C": true}, revoked)
}

func TestOnlyOneHoldWaitsForMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := NewPool(1000)
		first, second := mustHold(t, p, "A", 400), mustHold(t, p, "A", 400)
		empty := beginWait(t, hold(p, "A"), 400)
		grown := beginWait(t, first, 700)

		require.ErrorIs(t, second.Wait(t.Context(), 700), ErrMustRelease)
		second.Release()
		require.True(t, settled(grown))
		require.False(t, settled(empty))
	})
}

// TestRandomUseKeepsTheAccounts compares the pool with what its holders were told.
func TestRandomUseKeepsTheAccounts(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel()

	rapid.Check(t, func(t *rapid.T) {
		p := NewPool(rapid.Int64Range(1, 1000).Draw(t, "size"))
		holds := make([]*Hold, 12)
		for i := range holds {
			holds[i] = hold(p, fmt.Sprint(i%3))
		}
		one, total := rapid.SampledFrom(holds), rapid.Int64Range(1, p.Size())

		t.Repeat(map[string]func(*rapid.T){
			"try":     func(t *rapid.T) { one.Draw(t, "hold").Try(total.Draw(t, "total")) },
			"wait":    func(t *rapid.T) { _ = one.Draw(t, "hold").Wait(ended, total.Draw(t, "total")) },
			"release": func(t *rapid.T) { one.Draw(t, "hold").Release() },
			"stall":   func(t *rapid.T) { one.Draw(t, "hold").MarkStalled() },
			"keep":    func(t *rapid.T) { one.Draw(t, "hold").Keep() },
			"offer": func(t *rapid.T) {
				h := one.Draw(t, "hold")
				h.Offer(0, h.Release)
			},
			"": func(t *rapid.T) {
				var sum int64
				for _, h := range holds {
					sum += h.Amount()
				}
				require.Equal(t, sum, p.Used())
				require.LessOrEqual(t, sum, p.Size())
			},
		})

		for _, h := range holds {
			h.Release()
		}
		require.Empty(t, p.accounts)
		require.True(t, holds[0].Try(p.Size()), "an empty pool serves any request")
	})
}
