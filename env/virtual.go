package env

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

// Virtual is a world for tests. Its clock stands still until Advance moves it,
// its tasks are ordinary goroutines, and its randomness comes from a seed.
type Virtual struct {
	mu       sync.Mutex
	now      time.Time
	sleepers map[*sleeper]struct{}
	changed  chan struct{} // closed and replaced when sleepers changes
	rand     *rand.Rand
}

type sleeper struct {
	until time.Time
	wake  chan struct{}
}

// NewVirtual starts a world at a time of day.
func NewVirtual(now time.Time, seed uint64) *Virtual {
	v := &Virtual{now: now, sleepers: make(map[*sleeper]struct{}), changed: make(chan struct{})}
	v.rand = rand.New(&lockedSource{source: rand.NewPCG(seed, seed)})
	return v
}

// Now returns the time Advance has reached.
func (v *Virtual) Now() time.Time {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.now
}

// Sleep waits until the clock has been advanced by d.
func (v *Virtual) Sleep(ctx context.Context, d time.Duration) error {
	if err := ctx.Err(); err != nil || d <= 0 {
		return err
	}
	v.mu.Lock()
	s := &sleeper{until: v.now.Add(d), wake: make(chan struct{})}
	v.sleepers[s] = struct{}{}
	v.notify()
	v.mu.Unlock()

	select {
	case <-s.wake:
		return nil
	case <-ctx.Done():
		v.mu.Lock()
		delete(v.sleepers, s)
		v.notify()
		v.mu.Unlock()
		return ctx.Err()
	}
}

// Go starts a goroutine.
func (v *Virtual) Go(f func()) { go f() }

// Rand draws from the seed.
func (v *Virtual) Rand() *rand.Rand { return v.rand }

// Advance moves the clock and wakes the sleepers that are due.
func (v *Virtual) Advance(d time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.now = v.now.Add(d)
	for s := range v.sleepers {
		if !s.until.After(v.now) {
			delete(v.sleepers, s)
			close(s.wake)
		}
	}
	v.notify()
}

// AwaitSleepers returns when exactly n tasks are asleep, or with the context's
// error.
func (v *Virtual) AwaitSleepers(ctx context.Context, n int) error {
	for {
		v.mu.Lock()
		asleep, changed := len(v.sleepers), v.changed
		v.mu.Unlock()
		if asleep == n {
			return nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// notify tells AwaitSleepers to look again. REQUIRES: v.mu.
func (v *Virtual) notify() {
	close(v.changed)
	v.changed = make(chan struct{})
}

type lockedSource struct {
	mu     sync.Mutex
	source rand.Source
}

func (s *lockedSource) Uint64() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.source.Uint64()
}
