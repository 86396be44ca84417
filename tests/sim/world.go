package sim

import (
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/pkg/errors"
)

// World is the true time, what will happen, and what has happened.
type World struct {
	// AfterEach looks at the world after every event.
	AfterEach func()

	// Observer is never nil.
	Observer Observer

	seed   uint64
	now    time.Duration
	queue  queue
	events uint64
	hash   uint64
	line   io.Writer // nil: nobody reads it
	err    error
}

// NewWorld is empty, at time 0. The time line goes to line, unless that is nil.
func NewWorld(seed uint64, line io.Writer) *World {
	return &World{Observer: unobserved{}, seed: seed, hash: hashBasis, line: line}
}

// Now is the true time since the world began. Nothing that runs on a machine may
// ask for it: machines have clocks.
func (w *World) Now() time.Duration { return w.now }

// Events is how many have happened.
func (w *World) Events() uint64 { return w.events }

// Rand is a source for one purpose. Purposes are numbered by their users.
func (w *World) Rand(purpose ...uint64) *rand.Rand {
	stream := uint64(hashBasis)
	for _, p := range purpose {
		stream = mix(stream, p)
	}
	return rand.New(rand.NewPCG(w.seed, stream))
}

// After has f happen a while from now.
func (w *World) After(d time.Duration, f func()) { w.At(w.now+max(d, 0), f) }

// At has f happen at a time, and now if that has passed.
func (w *World) At(t time.Duration, f func()) { w.queue.push(max(t, w.now), f) }

// Run lets everything happen until a time, or until something is wrong.
func (w *World) Run(until time.Duration) error {
	for w.err == nil {
		e, ok := w.queue.popUntil(until)
		if !ok {
			w.now = max(w.now, until)
			return nil
		}
		w.now = e.at
		w.events++
		w.Note(uint64(e.at), e.sequence)
		w.Observer.Clock(w.now)
		e.happen()
		if w.AfterEach != nil {
			w.AfterEach()
		}
	}
	return w.err
}

// Fail says that something is wrong; the first word counts. The world stops
// after the event.
func (w *World) Fail(format string, args ...any) {
	if w.err == nil {
		w.err = errors.Errorf("at %v: %s", w.now, fmt.Sprintf(format, args...))
		w.Sayf("FAILED: %v", w.err)
	}
}

// Err is what is wrong, nil if nothing is.
func (w *World) Err() error { return w.err }

// Traced reports whether the time line is recorded.
func (w *World) Traced() bool { return w.line != nil }

// Sayf adds to the time line.
func (w *World) Sayf(format string, args ...any) {
	if w.line != nil {
		fmt.Fprintf(w.line, "%12.6f  %s\n", w.now.Seconds(), fmt.Sprintf(format, args...))
	}
}

// The running hash is FNV-1a, over numbers a word at a time.
const (
	hashBasis = 14695981039346656037
	hashPrime = 1099511628211
)

func mix(hash, word uint64) uint64 {
	hash = (hash ^ word) * hashPrime
	return hash ^ hash>>29
}

// Mix is a hash of words, for tenants.
func Mix(words ...uint64) uint64 {
	h := uint64(hashBasis)
	for _, word := range words {
		h = mix(h, word)
	}
	return h
}

// Note takes words into the running hash: what happens in two runs of a seed must
// be the same in everything that is noted.
func (w *World) Note(words ...uint64) {
	for _, word := range words {
		w.hash = mix(w.hash, word)
	}
}

// NoteBytes takes bytes into the running hash.
func (w *World) NoteBytes(data []byte) {
	h := w.hash
	for _, b := range data {
		h = (h ^ uint64(b)) * hashPrime
	}
	w.hash = mix(h, uint64(len(data)))
}

// Hash is the running hash.
func (w *World) Hash() uint64 { return w.hash }
