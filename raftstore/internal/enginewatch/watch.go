package enginewatch

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/slowscore"
)

// Options connect a Watch to its store.
type Options struct {
	Engine       engine.Engine
	Now          func() time.Duration // the monotonic clock
	SizeInterval time.Duration        // between two polls of the engine's size
	OnDebt       func(debt float64)   // is called at every poll
}

// Watch is the loop that polls the engine.
type Watch struct {
	options Options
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

// New returns a Watch that knows the engine's size already.
func New(o Options) *Watch {
	w := &Watch{options: o, Signal: loop.NewSignal(), slow: slowscore.New(0)}
	w.diskBytes.Store(o.Engine.Stats().DiskBytes)
	return w
}

// Stop implements loop.Loop. No request waits for a Watch.
func (w *Watch) Stop() {}

// DiskBytes returns the size of the engine's files, as of a recent poll.
func (w *Watch) DiskBytes() uint64 { return w.diskBytes.Load() }

// Tick schedules a poll of the engine.
func (w *Watch) Tick() {
	w.asked.Store(true)
	w.Wake()
}

// Step polls the engine if a tick has passed. It always returns false: no work remains.
func (w *Watch) Step() bool {
	if !w.asked.Swap(false) {
		return false
	}
	debt := w.options.Engine.Debt()
	w.options.OnDebt(debt)
	w.mu.Lock()
	w.slow.Count(debt >= slowDebt)
	w.mu.Unlock()
	if now := w.options.Now(); now-w.counted >= w.options.SizeInterval {
		w.counted = now
		w.diskBytes.Store(w.options.Engine.Stats().DiskBytes)
	}
	return false
}

// SlowScore ends a report interval and returns the engine's slow score.
func (w *Watch) SlowScore(interval time.Duration) uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.slow.Pass(interval)
}
