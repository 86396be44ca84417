package lockwait

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/pb/waitpb"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/kv/waitgraph"
)

// model is clients that lock keys on three stores, in any order and in both wake-up modes.
type model struct {
	t         *testing.T
	world     *env.Coroutines
	stores    []*store
	lastStart uint64
	waitsFor  map[uint64]string // the key that a transaction has asked for last
	outcomes  map[string]int
}

func newModel(t *testing.T, seed uint64, outcomes map[string]int) *model {
	m := &model{t: t, world: newWorld(t, seed), waitsFor: map[uint64]string{}, outcomes: outcomes}
	var graph waitgraph.Graph
	for id := range uint64(3) {
		m.stores = append(m.stores, newStore(m.world, Options{Detect: func(_ context.Context, r *waitpb.Report) (*waitpb.Reply, error) {
			m.pause(5 * time.Millisecond)
			r.StoreId = id
			reply := graph.Report(m.world.Now(), r)
			if m.pause(5 * time.Millisecond); m.chance(10) {
				return nil, errors.New("lost")
			}
			return reply, nil
		}}))
	}
	return m
}

func (m *model) chance(percent int) bool { return m.world.Rand().IntN(100) < percent }

func (m *model) pause(most time.Duration) {
	_ = m.world.Sleep(context.Background(), time.Duration(m.world.Rand().Int64N(int64(most))))
}

func (m *model) storeOf(key string) *store { return m.stores[key[0]-'0'] }

// transaction locks up to three keys, and releases them. It gives up after a deadlock.
func (m *model) transaction() {
	m.lastStart++
	start, r := m.lastStart, m.world.Rand()
	var held []string
	for range 1 + r.IntN(3) {
		key := fmt.Sprint(r.IntN(3), "/", r.IntN(2))
		if slices.Contains(held, key) {
			continue
		}
		if !m.lock(start, key, len(held) == 0) {
			break
		}
		held = append(held, key)
		m.pause(30 * time.Millisecond)
	}
	for _, key := range held {
		m.storeOf(key).unlock(key, m.chance(70))
	}
}

func (m *model) lock(start uint64, key string, first bool) (locked bool) {
	s, a := m.storeOf(key), forced(start, key)
	a.First, a.normal = first, m.chance(40)
	if m.chance(20) {
		a.Timeout = time.Duration(m.world.Rand().IntN(3)) * 20 * time.Millisecond
	}
	m.waitsFor[start] = key
	for range 200 {
		began := m.world.Now()
		err := s.lock(context.Background(), a)
		require.Less(m.t, m.world.Now().Sub(began), a.Timeout+pauseAfterConflict+10*write)
		var deadlock *Deadlock
		switch {
		case err == nil:
			m.outcomes["locked"]++
			return true
		case errors.As(err, &deadlock):
			m.outcomes["deadlock"]++
			require.Equal(m.t, start, deadlock.Chain[len(deadlock.Chain)-1].Waiter)
			for i, w := range deadlock.Chain {
				require.Equal(m.t, w.Holder, deadlock.Chain[(i+1)%len(deadlock.Chain)].Waiter)
				require.Equal(m.t, w.Holder, m.storeOf(string(w.Key)).holders[string(w.Key)], "a false or a second victim")
				require.Equal(m.t, string(w.Key), m.waitsFor[w.Waiter])
			}
			return false
		case errors.As(err, new(*percolator.WriteConflict)):
			m.outcomes["conflict"]++
			m.pause(3 * pauseAfterConflict / 2)
		default:
			m.outcomes["timeout"]++
			require.GreaterOrEqual(m.t, m.world.Now().Sub(began), a.Timeout)
			require.NotEqual(m.t, start, err.(*Timeout).Lock.Start)
			a.Timeout = Longest
		}
	}
	require.Fail(m.t, "a transaction starves")
	return false
}

// checkQueues compares the queues with the locks, between two steps.
func (m *model) checkQueues() {
	for _, s := range m.stores {
		for _, q := range s.table.queues {
			holder := s.holders[string(q.key.User)]
			if q.held != (holder != 0) || q.held && q.lock.Start != holder {
				require.Fail(m.t, "a queue has missed a write")
			}
			if !q.held && !q.paused && (q.turn == nil || q.turn.asleep()) {
				require.Fail(m.t, "a wake-up is lost")
			}
		}
	}
}

func TestModel(t *testing.T) {
	outcomes, seeds := map[string]int{}, 30
	if testing.Short() {
		seeds = 8
	}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newModel(t, seed, outcomes)
			for range 8 {
				m.world.Go(func() {
					for range 10 {
						m.transaction()
					}
				})
			}
			for m.world.Len() > 0 {
				if m.checkQueues(); !m.world.Step() {
					next, ok := m.world.NextWake()
					require.True(t, ok, "tasks wait for ever")
					m.world.SetNow(next)
				}
			}
			for _, s := range m.stores {
				s.requireIdle(t)
			}
		})
	}
	for _, outcome := range []string{"locked", "deadlock", "conflict", "timeout"} {
		require.Greater(t, outcomes[outcome], seeds, outcome)
	}
}
