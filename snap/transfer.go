package snap

import (
	"context"
	"math"
	"sync"
	"time"
)

// transfer is one piece of work under way, as the status view shows it.
type transfer struct {
	m       *Manager
	id      uint64
	work    Work
	key     Key
	store   uint64 // the other one; 0 if there is none
	started time.Time
	cancel  func(error)
	session *Incoming // when receiving

	mu       sync.Mutex
	done     int64 // bytes
	paced    int64 // bytes of the next chunk that the limit has let pass
	checked  int64 // bytes of a received file that were verified
	total    int64 // an estimate while building
	attempts int
	rate     meter

	// verifyUntil is the time until which the receiver may be verifying the file. The sender
	// sees no progress meanwhile.
	verifyUntil time.Time
}

// slowestCheck is how many bytes of a file a receiver verifies in a second, at least.
const slowestCheck = 1 << 20

// moved counts n bytes of progress.
func (t *transfer) moved(n int) {
	now := t.m.env.Now()
	t.mu.Lock()
	t.done += int64(n)
	t.rate.add(now, max(0, n-int(t.paced)))
	t.paced = 0
	t.mu.Unlock()
	t.m.metrics.moved(t.work, n)
}

// at sets the progress to where a broken stream is resumed.
func (t *transfer) at(done int64) {
	t.takenUp()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.done, t.paced, t.verifyUntil = done, 0, time.Time{}
	t.attempts++
}

// verified counts n verified bytes as progress, because verification can take longer
// than StallAfter.
func (t *transfer) verified(n int64) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.checked += n
}

// sentAll starts the wait for the receiver's result.
func (t *transfer) sentAll() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.verifyUntil = t.m.env.Now().Add(time.Duration(float64(t.total) / slowestCheck * float64(time.Second)))
}

// activity returns a counter that grows with any progress, and whether the receiver may
// still be verifying.
func (t *transfer) activity() (beat int64, waits bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.done + t.paced + t.checked, t.m.env.Now().Before(t.verifyUntil)
}

func (t *transfer) progress() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.done
}

// begin admits work and lists it. The context it returns ends with the work, or when
// the work is cancelled. The caller calls end, once.
func (m *Manager) begin(ctx context.Context, w Work, key Key, store uint64, total int64) (context.Context, *transfer, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	m.mu.Lock()
	defer m.mu.Unlock()
	if err := m.admit(w); err != nil {
		cancel(err)
		return nil, nil, err
	}
	return ctx, m.list(w, key, store, total, cancel), nil
}

// admit returns an error unless one more piece of work may begin. REQUIRES: m.mu.
func (m *Manager) admit(w Work) error {
	if m.closed {
		return ErrClosed
	}
	if limit := m.limits.of(w).AtOnce; m.active[w] >= limit {
		return &Busy{Work: w, Limit: limit}
	}
	return nil
}

// list begins a piece of work that was admitted. REQUIRES: m.mu.
func (m *Manager) list(w Work, key Key, store uint64, total int64, cancel func(error)) *transfer {
	m.lastID++
	now := m.env.Now()
	t := &transfer{m: m, id: m.lastID, work: w, key: key, store: store, total: total, started: now, cancel: cancel}
	t.rate.start(now)
	m.transfers[t.id] = t
	m.active[w]++
	m.tasks.Add(1)
	m.metrics.began(w)
	m.opts.Notify()
	return t
}

// end takes the work off the list.
func (t *transfer) end(err error) {
	t.cancel(nil)
	t.m.mu.Lock()
	defer t.m.mu.Unlock()
	t.m.unlist(t, err)
}

// unlist undoes list. REQUIRES: m.mu.
func (m *Manager) unlist(t *transfer, err error) {
	delete(m.transfers, t.id)
	m.active[t.work]--
	took := m.env.Now().Sub(t.started)
	m.metrics.ended(t.work, took, err)
	m.log.Debug("snapshot work ended", "work", t.work.String(), "region", t.key.Region, "term", t.key.Term,
		"index", t.key.Index, "store", t.store, "bytes", t.progress(), "took", took, "err", err)
	m.tasks.Done()
}

// watch cancels the transfer when it stalls or reaches its deadline. It ends with the context.
func (t *transfer) watch(ctx context.Context) error {
	stall, deadline := t.m.opts.Config.StallAfter, t.m.opts.Config.Deadline
	if stall == 0 && deadline == 0 {
		return nil
	}
	return t.m.start(func() {
		var spent, idle, moreStall, moreTime time.Duration
		for seen := int64(-1); ; {
			pause := stall
			if left := deadline + moreTime - spent; stall == 0 || deadline > 0 && left < stall {
				pause = left
			}
			if t.m.env.Sleep(ctx, pause) != nil {
				return
			}
			forStall, forAll := t.allowances()
			moreStall, moreTime = max(moreStall, forStall), max(moreTime, forAll) // a limit may have been raised since
			if spent += pause; deadline > 0 && spent >= deadline+moreTime {
				t.cancel(ErrOverdue)
				return
			}
			now, waits := t.activity()
			if idle += pause; now != seen {
				idle = 0
			}
			if stall > 0 && idle >= stall+moreStall && !waits {
				t.cancel(&Stalled{After: stall})
				return
			}
			seen = now
		}
	})
}

// meter is an exponentially decaying rate: bytes from meterMemory ago count about a third.
type meter struct {
	began, last time.Time
	weighted    float64 // bytes, each by its age
}

const meterMemory = 2 * time.Second

func (m *meter) start(now time.Time) { m.began, m.last = now, now }

func (m *meter) add(now time.Time, n int) {
	m.weighted = m.weighted*decay(now.Sub(m.last)) + float64(n)
	m.last = now
}

// perSecond returns the rate at a time.
func (m *meter) perSecond(now time.Time) float64 {
	weight := meterMemory.Seconds() * (1 - decay(now.Sub(m.began)))
	if weight <= 0 {
		return 0
	}
	return m.weighted * decay(now.Sub(m.last)) / weight
}

func decay(d time.Duration) float64 { return math.Exp(-d.Seconds() / meterMemory.Seconds()) }
