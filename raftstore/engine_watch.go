package raftstore

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/slowscore"
)

// engineWatch polls a store's engine at every tick. It passes the engine's debt on to the throttle,
// and keeps the engine's size and slow score for the store's heartbeats.
//
// The watch is a loop of its own, because an engine on a slow disk may answer slowly, and ticks and
// heartbeats must not wait.
type engineWatch struct {
	store *Store
	loop.Signal
	asked     atomic.Bool
	diskBytes atomic.Uint64 // size of the engine's files
	counted   time.Duration // when diskBytes was updated; owned by the loop

	mu   sync.Mutex
	slow *slowscore.Score // of the polls since the last report
}

// slowDebt is the debt at which worker.Throttle admits about half of the usual writes. A
// store that stays there should lead fewer regions.
const slowDebt = 0.75

// newEngineWatch returns a watch that knows the engine's size already.
func (s *Store) newEngineWatch() *engineWatch {
	w := &engineWatch{store: s, Signal: loop.NewSignal(), slow: slowscore.New(0)}
	w.diskBytes.Store(s.options.Engine.Stats().DiskBytes)
	return w
}

// Stop implements loop.Loop. No request waits for a watch.
func (w *engineWatch) Stop() {}

// DiskBytes returns the size of the engine's files, as of a recent poll.
func (w *engineWatch) DiskBytes() uint64 { return w.diskBytes.Load() }

// Tick schedules a poll of the engine.
func (w *engineWatch) Tick() {
	w.asked.Store(true)
	w.Wake()
}

// Step polls the engine if a tick has passed. It always returns false: no work remains.
func (w *engineWatch) Step() bool {
	if !w.asked.Swap(false) {
		return false
	}

	s := w.store
	debt := s.options.Engine.Debt()
	s.metrics.debt.Set(debt)
	s.throttle.OnDebt(debt)
	s.throttle.TurnAway()

	w.mu.Lock()
	w.slow.Count(debt >= slowDebt)
	w.mu.Unlock()

	if now := s.now(); now-w.counted >= s.config.StoreHeartbeatInterval.Std()/2 {
		w.counted = now
		w.diskBytes.Store(s.options.Engine.Stats().DiskBytes)
	}
	return false
}

// SlowScore ends a report interval and returns the engine's slow score.
func (w *engineWatch) SlowScore(interval time.Duration) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.slow.Pass(interval)
}
