package raftstore

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/slowscore"
)

// engineWatch polls the engine at every tick. It is a loop of its own, because an engine on
// a slow disk may answer slowly, and ticks and heartbeats must not wait.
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

func newEngineWatch(s *Store) *engineWatch {
	w := &engineWatch{store: s, Signal: loop.NewSignal(), slow: slowscore.New(0)}
	w.diskBytes.Store(s.options.Engine.Stats().DiskBytes)
	return w
}

func (w *engineWatch) Stop() {}

// tick schedules a poll of the engine.
func (w *engineWatch) tick() {
	w.asked.Store(true)
	w.Wake()
}

// Step polls the engine if a tick has passed. It always returns false: no work remains.
func (w *engineWatch) Step() bool {
	if !w.asked.Swap(false) {
		return false
	}
	debt := w.store.options.Engine.Debt()
	w.store.metrics.debt.Set(debt)
	w.store.throttle.onDebt(debt)
	w.store.throttle.turnAway()
	w.mu.Lock()
	w.slow.Count(debt >= slowDebt)
	w.mu.Unlock()
	if now := w.store.now(); now-w.counted >= w.store.config.StoreHeartbeatInterval.Std()/2 {
		w.counted = now
		w.diskBytes.Store(w.store.options.Engine.Stats().DiskBytes)
	}
	return false
}

// slowScore ends a report interval and returns the engine's slow score.
func (w *engineWatch) slowScore(interval time.Duration) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.slow.Pass(interval)
}
