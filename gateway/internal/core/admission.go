package core

import (
	"context"
	"errors"
	"time"

	"github.com/flotillakv/flotilla/gateway/internal/fair"
)

const (
	maxCalls          = 8192 // including watches
	leastParked       = 8192
	maxWatches        = 1024
	maxOrderedWatches = 32 // each may buffer 64 MiB to sort the changes

	// maxArriving limits the requests that wait for memory. gRPC holds up to 64 KiB of each.
	maxArriving = 2048

	// ListBytes is about what a streamed list reads at a time.
	ListBytes = 2 << 20

	// Only maxCalls limits requests and responses up to smallBytes, so large ones cannot delay them.
	smallBytes = 8 << 10
	memoryWait = 5 * time.Second

	// growthWait is how long a read keeps its values while it waits for more memory. Reads of several
	// applications may be waiting for each other.
	growthWait = clientGrace + time.Second

	// For so long, a message or a list is not taken from its client for another application. The
	// times are shorter than those for which that application waits.
	clientGrace = 2 * time.Second
	listGrace   = 10 * time.Second
)

// resource is a pool with the words for its errors and findings.
type resource struct {
	*fair.Pool
	what    string
	limit   string // of package linkcheck
	reached func(application, limit string)
}

// share is the part of a resource that one call or connection holds.
type share struct {
	fair.Hold
	of          *resource
	application string
}

func (r *resource) shareFor(application string) share {
	return share{Hold: r.For(application), of: r, application: application}
}

func (s *share) noteLimit() { s.of.reached(s.application, s.of.limit) }

// take takes one place.
func (s *share) take() error {
	if s.Try(1) {
		return nil
	}
	s.noteLimit()
	return s.of.exhausted()
}

func (r *resource) exhausted() error {
	return unavailable("this application has its share of the gateway's limit of %d %s: "+
		"try again with fewer at a time, or add a gateway", r.Size(), r.what)
}

// offer lets the resource end the holder for an application that has less.
func (s *share) offer(grace time.Duration, end func()) {
	if s.Amount() == 0 {
		return
	}

	of, application := s.of, s.application
	s.Offer(grace, func() {
		of.reached(application, of.limit)
		end()
	})
}

// tryBytes raises a share of memory to total if that is possible at once.
func (s *share) tryBytes(total int64) bool { return total <= smallBytes || s.Try(total) }

// awaitBytes raises a share of memory to total.
func (s *share) awaitBytes(ctx context.Context, total int64) error {
	if s.tryBytes(total) {
		return nil
	}

	limited, cancel := context.WithTimeout(ctx, memoryWait)
	defer cancel()
	err := s.Wait(limited, total)
	if err == nil {
		return nil
	}

	if errors.Is(err, fair.ErrMustRelease) || ctx.Err() == nil {
		s.noteLimit()
	}
	return unavailable("this application's share of the gateway's %d MiB for %s is in use: try again, with fewer at a time",
		s.of.Size()>>20, s.of.what)
}
