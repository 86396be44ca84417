package latch

import (
	"context"
	"sync"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/phase"
)

// Latches are the latches of a store, one for each key. Its methods may be called from any
// goroutine.
type Latches struct {
	env env.Env

	mu   sync.Mutex
	last map[string]*turn // the end of each key's queue; a key without a queue is free

	ranges []*RangeGuard // held or awaited, oldest first; their keys are not free
}

// New returns latches for tasks of e.
func New(e env.Env) *Latches { return &Latches{env: e, last: map[string]*turn{}} }

// Guard holds the latches of its keys until it is released.
type Guard struct {
	latches *Latches
	turns   []turn
	shared  bool      // other shared guards may hold the same keys
	waiting int       // the number of turns that do not hold their keys yet
	ready   env.Event // when waiting falls to 0; nil if it was never more
}

// turn is a guard's place in the queue of one key. The key is held by the first turn, or by all
// shared turns at the front of the queue.
type turn struct {
	guard         *Guard
	key           string
	holds         bool
	before, after *turn
}

func (t *turn) mayHold() bool {
	return t.before == nil || t.guard.shared && t.before.guard.shared && t.before.holds
}

// Acquire waits until the caller alone holds the latches of all keys. It fails only with
// the context's error, and then holds nothing.
func (l *Latches) Acquire(ctx context.Context, keys ...[]byte) (*Guard, error) {
	return l.acquire(ctx, keys, false)
}

// Share is like Acquire for a command that writes without reading. Such commands may hold a key
// together. They still wait for an earlier caller of Acquire, so they cannot starve that caller.
func (l *Latches) Share(ctx context.Context, keys ...[]byte) (*Guard, error) {
	return l.acquire(ctx, keys, true)
}

func (l *Latches) acquire(ctx context.Context, keys [][]byte, shared bool) (*Guard, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	g := l.enqueue(keys, shared)
	if g.ready == nil {
		return g, nil
	}
	if err := g.wait(ctx); err != nil {
		g.Release()
		return nil, err
	}
	return g, nil
}

func (g *Guard) wait(ctx context.Context) error {
	defer phase.From(ctx).Enter(phase.Latch).Resume()
	return g.ready.Wait(ctx)
}

// TryAcquire is like Acquire, but does not wait. It reports whether all keys were free.
func (l *Latches) TryAcquire(keys ...[]byte) (*Guard, bool) { return l.try(keys, false) }

// TryShare is like Share, but does not wait. It reports whether it holds the keys.
func (l *Latches) TryShare(keys ...[]byte) (*Guard, bool) { return l.try(keys, true) }

func (l *Latches) try(keys [][]byte, shared bool) (*Guard, bool) {
	g := l.enqueue(keys, shared)
	if g.ready == nil {
		return g, true
	}
	g.Release()
	return nil, false
}

func (l *Latches) enqueue(keys [][]byte, shared bool) *Guard {
	g := l.newGuard(len(keys))
	g.shared = shared

	l.mu.Lock()
	defer l.mu.Unlock()

	if len(l.ranges) > 0 {
		l.admitRanges(keys)
	}
	return l.join(g, keys)
}

func (l *Latches) newGuard(keys int) *Guard { return &Guard{latches: l, turns: make([]turn, 0, keys)} }

// join puts a new guard at the end of the queues of its keys, and returns it. The caller holds l.mu.
func (l *Latches) join(g *Guard, keys [][]byte) *Guard {
	for _, key := range keys {
		before := l.last[string(key)]
		if before != nil && before.guard == g {
			continue // the key is given twice
		}
		g.turns = append(g.turns, turn{guard: g, key: string(key), before: before})
		t := &g.turns[len(g.turns)-1]
		l.last[t.key] = t
		if before != nil {
			before.after = t
		}
		t.holds = t.mayHold()
		if !t.holds {
			g.waiting++
		}
	}
	if g.waiting > 0 {
		g.ready = env.NewEvent(l.env)
	}
	return g
}

// Release lets the next commands proceed. It never blocks, may be called from any
// goroutine, and does nothing the second time.
func (g *Guard) Release() {
	g.latches.mu.Lock()
	defer g.latches.mu.Unlock()
	for i := range g.turns {
		g.latches.leave(&g.turns[i])
	}
	g.turns = nil
}

// leave takes a turn out of its queue, whether it holds the key or still waits for it.
func (l *Latches) leave(t *turn) {
	switch {
	case t.after != nil:
		t.after.before = t.before
	case t.before != nil:
		l.last[t.key] = t.before
	default:
		delete(l.last, t.key)
	}
	if t.before != nil {
		t.before.after = t.after
	}

	for next := t.after; next != nil && !next.holds && next.mayHold(); next = next.after {
		next.holds = true
		next.guard.advance()
	}
}

// advance notes that one more turn holds its key.
func (g *Guard) advance() {
	if g.waiting--; g.waiting == 0 {
		g.ready.Wake()
	}
}
