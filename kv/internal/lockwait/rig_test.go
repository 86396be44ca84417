package lockwait

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/latch"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/kv/txn/percolator"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// write is how long a write of the model store takes.
const write = time.Millisecond

// store is the least store that a Table can serve: latches, locks and the time of the last commit.
type store struct {
	world     *env.Coroutines
	table     *Table
	latches   *latch.Latches
	holders   map[string]uint64
	committed map[string]time.Time
	refusal   error // of the region
	attempts  int
	registry  *prometheus.Registry
}

func newWorld(t *testing.T, seed uint64) *env.Coroutines {
	w := env.NewCoroutines(time.Unix(1e9, 0), seed)
	t.Cleanup(w.Close)
	return w
}

func newStore(w *env.Coroutines, o Options) *store {
	s := &store{world: w, latches: latch.New(w), holders: map[string]uint64{}, committed: map[string]time.Time{}}
	o.Env, o.Check = w, func(context.Context, region.Ref) error { return s.refusal }
	s.registry = prometheus.NewRegistry()
	o.Metrics = s.registry
	s.table = New(o)
	return s
}

// ask is a request for locks.
type ask struct {
	Request
	keys   []string // sorted
	normal bool     // it fails if a key is committed after its arrival
	skip   bool     // it takes no lock when it could
}

func forced(start uint64, keys ...string) ask {
	return ask{Request: Request{Ref: region.Ref{Region: 1}, Start: start, Timeout: Longest}, keys: keys}
}

func normal(start uint64, keys ...string) ask {
	a := forced(start, keys...)
	a.normal = true
	return a
}

func (s *store) lock(ctx context.Context, a ask) (err error) {
	w, arrived := s.table.Begin(a.Request), s.world.Now()
	for err == nil {
		if err = s.attempt(w, a, arrived); !errors.Is(err, ErrQueued) {
			break
		}
		err = w.Wait(ctx)
	}
	w.End(err)
	return err
}

func (s *store) attempt(w *Waiter, a ask, arrived time.Time) error {
	keys, release := s.latch(a.keys...)
	defer release()
	s.attempts++
	if err := w.Admit(keys); err != nil {
		return err
	}
	var rows mvcc.Writes
	for i, key := range a.keys {
		if holder := s.holders[key]; holder != 0 && holder != a.Start {
			return w.Blocked(&percolator.Locked{Key: []byte(key), Lock: mvcc.Lock{Start: holder}})
		}
		if a.normal && s.committed[key].After(arrived) {
			return new(percolator.WriteConflict)
		}
		rows.Lock(keys[i].Stored, mvcc.Lock{Kind: mvcc.LockOnly, Start: a.Start})
	}
	if a.skip {
		return nil
	}
	s.sleep(write)
	for _, key := range a.keys {
		s.holders[key] = a.Start
	}
	s.table.Applied(rows.Ops())
	return nil
}

// unlock removes the lock of a key.
func (s *store) unlock(key string, commit bool) {
	keys, release := s.latch(key)
	defer release()
	s.sleep(write)
	var rows mvcc.Writes
	rows.Rollback(keys[0].Stored, 1, mvcc.Front{}, true)
	if delete(s.holders, key); commit {
		s.committed[key] = s.world.Now()
	}
	s.table.Applied(rows.Ops())
}

func (s *store) latch(users ...string) (keys []percolator.Key, release func()) {
	var stored [][]byte
	for _, user := range users {
		k := percolator.KeyOf([]byte(user))
		keys, stored = append(keys, k), append(stored, k.Stored)
	}
	guard, _ := s.latches.Acquire(context.Background(), stored...)
	return keys, guard.Release
}

func (s *store) sleep(d time.Duration) { _ = s.world.Sleep(context.Background(), d) }

// call is a request that runs as a task.
type call struct {
	err   error
	took  time.Duration
	ended bool
}

// start begins a request, and returns when it has made its first attempt.
func (s *store) start(a ask) *call {
	c, began := new(call), s.world.Now()
	s.world.Go(func() {
		c.err = s.lock(context.Background(), a)
		c.took, c.ended = s.world.Now().Sub(began), true
	})
	s.sleep(2 * write)
	return c
}

// story runs f with a store whose key "k" is locked by transaction 100. The table must end empty.
func story(t *testing.T, o Options, f func(s *store)) {
	for seed := range uint64(5) {
		s := newStore(newWorld(t, seed), o)
		require.NoError(t, s.world.Run(func() {
			require.NoError(t, s.lock(context.Background(), forced(100, "k")))
			f(s)
			s.sleep(2 * Longest)
		}))
		s.requireIdle(t)
	}
}

func (s *store) requireIdle(t *testing.T) {
	require.True(t, s.table.Empty())
	require.False(t, s.table.Busy())
	require.Equal(t, []int{0, 0, 0, 0}, []int{len(s.table.queues), len(s.table.watches), s.table.waiters.Len(), s.table.bytes})
}

func (s *store) counter(t *testing.T, name string) float64 {
	families, err := s.registry.Gather()
	require.NoError(t, err)
	for _, f := range families {
		if f.GetName() == name {
			return f.Metric[0].Counter.GetValue()
		}
	}
	require.Fail(t, "no such metric", name)
	return 0
}

// waiting returns the transactions that wait, sorted.
func (s *store) waiting() (starts []uint64) {
	for _, w := range s.table.List() {
		starts = append(starts, w.Waiter)
	}
	slices.Sort(starts)
	return starts
}
