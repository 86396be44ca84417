package throttle

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/flotillakv/flotilla/raftstore/loop"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
)

// Options connect a Throttle to its store.
type Options struct {
	Now    func() time.Duration // the monotonic clock
	Manual bool                 // the caller steps the loop, so no timer wakes it

	// Locate returns the error with which the store would reject a request for a region now.
	Locate func(region.Ref) error

	// Stopping returns the error for a write that is still held when the loop stops.
	Stopping func() error

	HeldBack prometheus.Counter     // seconds that writes were held back
	Busy     *prometheus.CounterVec // rejected requests, by limit
}

// Write is a client's write on the way to its peer.
type Write interface {
	Ref() region.Ref
	Bytes() int64

	// Stale reports whether the region has changed its leader or epoch since the write was admitted.
	Stale() bool

	// Held tells the write that it is held back.
	Held()

	// Send puts the write into its peer's mailbox, and reports whether the mailbox was open.
	Send() bool

	// Answer ends a write that has not reached its peer.
	Answer(error)
}

// Throttle holds clients' writes back while the engine has too much debt. Its loop proposes
// them when there is room.
type Throttle struct {
	options Options
	loop.Signal
	limited  atomic.Bool  // writes come here first
	proposed atomic.Int64 // bytes since the last OnDebt

	mu      sync.Mutex
	rate    worker.Throttle
	looked  time.Duration // time of the last OnDebt
	limit   float64       // bytes a second; 0: none
	room    float64       // bytes that may go now; below 0 after a write that was larger
	counted time.Duration // up to when room was added
	held    []heldWrite   // in the order in which they came
	stopped bool
}

type heldWrite struct {
	call  Write
	since time.Duration
}

const (
	// burst is for how long unused room is kept.
	burst = 10 * time.Millisecond
	// maxOwed bounds how long one large write delays the next.
	maxOwed = time.Second
	// patience bounds how long a write is held back. It is then rejected, before its
	// caller times out; otherwise only abandoned writes would get through.
	patience = 5 * time.Second
	// minWait is how long the loop waits for more room, at least.
	minWait = time.Millisecond
)

// New returns a Throttle that holds nothing back until OnDebt sets a limit.
func New(o Options) *Throttle { return &Throttle{options: o, Signal: loop.NewSignal()} }

// Propose sends a write to its peer, now or when there is room.
func (t *Throttle) Propose(c Write, needed bool) {
	if needed || !t.limited.Load() || !t.hold(c) {
		t.pass(c)
	}
}

func (t *Throttle) pass(c Write) {
	t.proposed.Add(c.Bytes())
	if c.Send() {
		return
	}
	err := t.options.Locate(c.Ref()) // the peer is gone, and perhaps the store stops
	if err == nil {
		err = &region.NotFound{Region: c.Ref().Region}
	}
	c.Answer(err)
}

// hold queues the write if writes are being held back, and reports whether it did.
func (t *Throttle) hold(c Write) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.stopped || t.limit == 0 && len(t.held) == 0 {
		return false
	}
	c.Held()
	t.held = append(t.held, heldWrite{c, t.options.Now()})
	if len(t.held) == 1 {
		t.Wake()
	}
	return true
}

// OnDebt recomputes the limit from the engine's debt.
func (t *Throttle) OnDebt(debt float64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.options.Now()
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
	t.room = max(t.room, -t.limit*maxOwed.Seconds()) // it may be from a higher limit
	t.limited.Store(t.limit > 0 || len(t.held) > 0)
	if len(t.held) > 0 {
		t.Wake()
	}
}

// TurnAway releases the held writes whose region has changed its leader or epoch. Their
// peers reject them, so that their callers can retry elsewhere.
func (t *Throttle) TurnAway() {
	t.mu.Lock()
	var stale []heldWrite
	now := t.options.Now()
	t.held = slices.DeleteFunc(t.held, func(w heldWrite) bool {
		if !w.call.Stale() {
			return false
		}
		t.options.HeldBack.Add((now - w.since).Seconds())
		stale = append(stale, w)
		return true
	})
	t.mu.Unlock()
	for _, w := range stale {
		t.pass(w.call)
	}
}

// Step proposes the writes for which there is room.
func (t *Throttle) Step() bool {
	for _, w := range t.overdue() {
		t.options.Busy.WithLabelValues("engine").Inc()
		w.call.Answer(&region.Busy{Region: w.call.Ref().Region, Reason: "the engine cannot keep up with the writes", RetryAfter: time.Second})
	}
	due, wait := t.due()
	for _, w := range due {
		t.pass(w.call)
	}
	if len(due) == 0 && wait > 0 && !t.options.Manual {
		time.AfterFunc(wait, func() { t.Wake() })
	}
	return len(due) > 0
}

// overdue takes the writes that were held back for too long.
func (t *Throttle) overdue() []heldWrite {
	t.mu.Lock()
	defer t.mu.Unlock()
	now, n := t.options.Now(), 0
	for t.limit > 0 && n < len(t.held) && now-t.held[n].since > patience {
		t.options.HeldBack.Add((now - t.held[n].since).Seconds())
		n++
	}
	late := t.held[:n:n]
	t.held = t.held[n:]
	return late
}

// due takes the writes that may go now, and returns how long the next one has to wait, at
// least.
func (t *Throttle) due() (due []heldWrite, wait time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.held) == 0 {
		return nil, 0
	}
	now := t.options.Now() // read under mu, so that no held write is newer
	t.room = min(t.room+t.limit*(now-t.counted).Seconds(), t.limit*burst.Seconds())
	t.counted = now
	n := 0
	for n < len(t.held) && (t.limit == 0 || t.room >= 0) {
		t.room = max(t.room-float64(t.held[n].call.Bytes()), -t.limit*maxOwed.Seconds())
		t.options.HeldBack.Add((now - t.held[n].since).Seconds())
		n++
	}
	due, t.held = t.held[:n:n], t.held[n:]
	if len(t.held) > 0 {
		return due, max(minWait, time.Duration(-t.room/t.limit*float64(time.Second)))
	}
	t.held = nil
	t.limited.Store(t.limit > 0)
	return due, 0
}

// Stop answers the writes that are held back.
func (t *Throttle) Stop() {
	t.mu.Lock()
	held := t.held
	t.held, t.stopped = nil, true
	t.mu.Unlock()
	for _, w := range held {
		w.call.Answer(t.options.Stopping())
	}
}
