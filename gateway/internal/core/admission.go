package core

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/flotillakv/flotilla/internal/caller"
)

const (
	maxCalls          = 8192 // including watches
	maxParked         = 8192
	maxWatches        = 1024
	maxOrderedWatches = 32 // each may buffer 64 MiB to sort the changes

	// Only maxCalls limits requests and responses up to smallBytes, so large ones cannot delay them.
	smallBytes = 8 << 10
	memoryWait = 5 * time.Second
)

// places limits the number of calls. The holder of a certificate gets at most half of them.
type places struct {
	limit int
	what  string

	mu    sync.Mutex
	taken int
	by    map[caller.Identity]int
}

func newPlaces(limit int, what string) *places {
	return &places{limit: limit, what: what, by: map[caller.Identity]int{}}
}

func (p *places) take(who caller.Identity) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.taken >= p.limit:
		return unavailable("the gateway has its limit of %d %s: try again, or add a gateway", p.limit, p.what)
	case who != caller.Identity{} && p.by[who] >= p.limit/2:
		return unavailable("this certificate has its limit of %d %s: try again, or add a gateway", p.limit/2, p.what)
	}
	p.taken++
	p.by[who]++
	return nil
}

func (p *places) release(who caller.Identity) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.taken--
	if p.by[who]--; p.by[who] == 0 {
		delete(p.by, who)
	}
}

// memory limits the bytes of all requests, or of all responses.
type memory struct {
	free *semaphore.Weighted
	size int64
	what string
}

func newMemory(size int64, what string) *memory {
	return &memory{free: semaphore.NewWeighted(size), size: size, what: what}
}

// share is the part of a memory that one call holds. A call that needs more than there is takes all.
type share struct {
	of   *memory
	held int64
}

func (s *share) missing(total int64) int64 { return min(total, s.of.size) - s.held }

// try raises the share to total if that is possible at once.
func (s *share) try(total int64) bool {
	more := s.missing(total)
	if total <= smallBytes || more <= 0 {
		return true
	}
	if !s.of.free.TryAcquire(more) {
		return false
	}
	s.held += more
	return true
}

// wait raises the share to total.
func (s *share) wait(ctx context.Context, total int64) error {
	if s.try(total) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, memoryWait)
	defer cancel()
	more := s.missing(total)
	if s.of.free.Acquire(ctx, more) != nil {
		return unavailable("the gateway's %d MiB for large %s are in use: try again, with fewer at a time", s.of.size>>20, s.of.what)
	}
	s.held += more
	return nil
}

func (s *share) release() {
	if s.held > 0 {
		s.of.free.Release(s.held)
		s.held = 0
	}
}
