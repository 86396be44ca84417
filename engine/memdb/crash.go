package memdb

import (
	"math/rand/v2"

	"github.com/flotillakv/flotilla/engine"
)

// Crash simulates a power cut and returns the recovered engine. It holds all batches up
// to DurableSeq and a random prefix of the later ones; none of these if r is nil. The
// old engine returns ErrClosed from now on.
func (e *Engine) Crash(r *rand.Rand) *Engine {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.refuse = engine.ErrClosed
	e.open = 0

	back, seq := e.durable.clone(), e.durableSeq
	if r != nil {
		for _, w := range e.pending[:r.IntN(len(e.pending)+1)] {
			back.apply(w.ops)
			seq = w.seq
		}
	}
	return newEngine(e.opts, back, seq)
}

// Reopen returns a new engine over the data of one that was closed. REQUIRES:
// Close has been called.
func (e *Engine) Reopen() *Engine { return e.Crash(nil) }
