package stream

import (
	"context"
	"sync/atomic"

	"github.com/pingcap/kvproto/pkg/tikvpb"

	"github.com/flotillakv/flotilla/kv/client/internal/cache"
)

// Set is calls, to any stores, that need no goroutine while all goes well.
type Set struct {
	// Good reports whether a response is a success. It runs on the goroutine of a stream.
	Good func(Answer) bool

	then  func(good bool)
	state atomic.Int64 // the flags below, and the number of unfinished calls
}

const (
	setComplete = 1 << 32 // Then has been called
	setFailed   = 1 << 33
)

// Pending is a call of a Set.
type Pending struct {
	stream *stream
	call   *call
}

// Start is like [Lane.Call], but does not wait.
func (s *Set) Start(l *Lane, r *cache.Region, request *tikvpb.BatchCommandsRequest_Request, bytes int) Pending {
	c := newCall(request, bytes)
	c.region, c.set = r, s
	s.state.Add(1)
	return Pending{l.add(c), c}
}

// Await returns what [Lane.Call] would have returned. It may be called only once.
func (p Pending) Await(ctx context.Context) (Answer, error) { return p.stream.await(ctx, p.call) }

// Then calls f once, as soon as all calls have succeeded or one has failed. A call that Await has
// canceled does neither. f must not block. No call may start afterwards.
func (s *Set) Then(f func(good bool)) {
	s.then = f
	if before := s.state.Or(setComplete); before == 0 || before&setFailed != 0 {
		f(before == 0)
	}
}

func (s *Set) finished(good bool) {
	if good {
		if s.state.Add(-1) == setComplete {
			s.then(true)
		}
	} else if before := s.state.Or(setFailed); before&(setComplete|setFailed) == setComplete {
		s.then(false)
	}
}
