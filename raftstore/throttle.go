package raftstore

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// An engine that cannot flush and compact fast enough eventually stops its writers for as
// long as it takes to write a table. All committed entries then wait, and so do the reads
// of them. The store therefore polls the engine's debt at every tick and slows clients'
// writes evenly before that happens. It holds them back and proposes them in order, at the
// rate of worker.Throttle. It never holds back reads, writes with Write.Needed, admin
// commands or messages from other stores.

// throttle holds clients' writes back while the engine has too much debt. Its loop proposes
// them when there is room.
type throttle struct {
	store *Store
	loop.Signal
	limited  atomic.Bool  // writes come here first
	proposed atomic.Int64 // bytes since the last onDebt

	mu      sync.Mutex
	rate    worker.Throttle
	looked  time.Duration // time of the last onDebt
	limit   float64       // bytes a second; 0: none
	room    float64       // bytes that may go now; below 0 after a write that was larger
	counted time.Duration // up to when room was added
	held    []heldWrite   // in the order in which they came
	stopped bool
}

type heldWrite struct {
	call  *writeCall
	since time.Duration
}

const (
	// throttleBurst is for how long unused room is kept.
	throttleBurst = 10 * time.Millisecond
	// throttleOwed bounds how long one large write delays the next.
	throttleOwed = time.Second
	// throttlePatience bounds how long a write is held back. It is then rejected, before its
	// caller times out; otherwise only abandoned writes would get through.
	throttlePatience = 5 * time.Second
	// throttleWait is how long the loop waits for more room, at least.
	throttleWait = time.Millisecond
)

func newThrottle(s *Store) *throttle { return &throttle{store: s, Signal: loop.NewSignal()} }

// propose sends a write to its peer, now or when there is room.
func (t *throttle) propose(c *writeCall, needed bool) {
	if needed || !t.limited.Load() || !t.hold(c) {
		t.pass(c)
	}
}

func (t *throttle) pass(c *writeCall) {
	t.proposed.Add(c.bytes)
	if c.member.send(&c.propose) {
		return
	}
	_, err := t.store.locate(c.propose.Ref) // the peer is gone, and perhaps the store stops
	if err == nil {
		err = &region.NotFound{Region: c.member.region}
	}
	c.Answer(err)
}

// hold queues the write if writes are being held back, and reports whether it did.
func (t *throttle) hold(c *writeCall) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped || t.limit == 0 && len(t.held) == 0 {
		return false
	}
	t.held = append(t.held, heldWrite{c, t.store.now()})
	if len(t.held) == 1 {
		t.Wake()
	}
	return true
}

// onDebt recomputes the limit from the engine's debt.
func (t *throttle) onDebt(debt float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.store.now()
	interval := now - t.looked
	if interval <= 0 {
		return
	}
	t.looked = now
	before := t.limit
	t.limit = t.rate.Observe(debt, t.proposed.Swap(0), interval)
	if before == 0 {
		t.room, t.counted = 0, now
	}
	t.room = max(t.room, -t.limit*throttleOwed.Seconds()) // it may be from a higher limit
	t.limited.Store(t.limit > 0 || len(t.held) > 0)
	if len(t.held) > 0 {
		t.Wake()
	}
}

// turnAway releases the held writes whose region has changed its leader or epoch. Their
// peers reject them, so that their callers can retry elsewhere.
func (t *throttle) turnAway() {
	t.mu.Lock()
	var stale []heldWrite
	now := t.store.now()
	t.held = slices.DeleteFunc(t.held, func(w heldWrite) bool {
		if w.call.member.published.View().Admit(w.call.propose.Ref) == nil {
			return false
		}
		t.store.metrics.heldBack.Add((now - w.since).Seconds())
		stale = append(stale, w)
		return true
	})
	t.mu.Unlock()
	for _, w := range stale {
		t.pass(w.call)
	}
}

// Step proposes the writes for which there is room.
func (t *throttle) Step() bool {
	for _, w := range t.overdue() {
		t.store.metrics.busy.WithLabelValues("engine").Inc()
		w.call.Answer(&region.Busy{Region: w.call.member.region, Reason: "the engine cannot keep up with the writes", RetryAfter: time.Second})
	}
	due, wait := t.due()
	for _, w := range due {
		t.pass(w.call)
	}
	if len(due) == 0 && wait > 0 && !t.store.options.Manual {
		time.AfterFunc(wait, func() { t.Wake() })
	}
	return len(due) > 0
}

// overdue takes the writes that were held back for too long.
func (t *throttle) overdue() []heldWrite {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, n := t.store.now(), 0
	for t.limit > 0 && n < len(t.held) && now-t.held[n].since > throttlePatience {
		t.store.metrics.heldBack.Add((now - t.held[n].since).Seconds())
		n++
	}
	late := t.held[:n:n]
	t.held = t.held[n:]
	return late
}

// due takes the writes that may go now, and returns how long the next one has to wait, at
// least.
func (t *throttle) due() (due []heldWrite, wait time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.held) == 0 {
		return nil, 0
	}
	now := t.store.now() // read under mu, so that no held write is newer
	t.room = min(t.room+t.limit*(now-t.counted).Seconds(), t.limit*throttleBurst.Seconds())
	t.counted = now
	n := 0
	for n < len(t.held) && (t.limit == 0 || t.room >= 0) {
		t.room = max(t.room-float64(t.held[n].call.bytes), -t.limit*throttleOwed.Seconds())
		t.store.metrics.heldBack.Add((now - t.held[n].since).Seconds())
		n++
	}
	due, t.held = t.held[:n:n], t.held[n:]
	if len(t.held) > 0 {
		return due, max(throttleWait, time.Duration(-t.room/t.limit*float64(time.Second)))
	}
	t.held = nil
	t.limited.Store(t.limit > 0)
	return due, 0
}

func (t *throttle) Stop() {
	t.mu.Lock()
	held := t.held
	t.held, t.stopped = nil, true
	t.mu.Unlock()
	for _, w := range held {
		w.call.Answer(t.store.stopping())
	}
}
