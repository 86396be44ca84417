package raftstore

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/slowscore"
)

// engineWatch looks at the engine at every tick. It is a loop of its own: an engine may take
// its time to answer when its disk is slow, and neither ticks nor heartbeats may wait for it.
type engineWatch struct {
	store *Store
	loop.Signal
	asked     atomic.Bool
	diskBytes atomic.Uint64 // what the engine's files take
	counted   time.Duration // the loop's alone: when they were counted

	mu   sync.Mutex
	slow *slowscore.Score // of the looks since the last report
}

// slowDebt is a debt with which clients get about half of the writes that they are used to
// (worker.Throttle). A store where that goes on should lead less.
const slowDebt = 0.75

func newEngineWatch(s *Store) *engineWatch {
	w := &engineWatch{store: s, Signal: loop.NewSignal(), slow: slowscore.New(0)}
	w.diskBytes.Store(s.options.Engine.Stats().DiskBytes)
	return w
}

func (w *engineWatch) Stop() {}

// tick has the engine looked at soon.
func (w *engineWatch) tick() {
	w.asked.Store(true)
	w.Wake()
}

// Step never leaves more to do.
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
	if now := w.store.now(); now-w.counted >= w.store.config.StoreHeartbeatInterval/2 {
		w.counted = now
		w.diskBytes.Store(w.store.options.Engine.Stats().DiskBytes)
	}
	return false
}

// slowScore is how slow the engine has been, as of a report every interval.
func (w *engineWatch) slowScore(interval time.Duration) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.slow.Pass(interval)
}
