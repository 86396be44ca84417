package watch

import (
	"context"
	"sync"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client/driver"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// A request is full at requestBytes, counting rangeBytes and the bounds for each range.
const (
	requestBytes = 256 << 10
	rangeBytes   = 64
)

// stream is the connection of a watch to one store.
type stream struct {
	store uint64
	env   env.Env

	// Only the loop uses these.
	cancel   context.CancelFunc // nil until the stream is opened
	early    bool               // it is older than the start of the watch, so its store may have earlier marks
	until    uint64
	resolved uint64 // of the last response
	needed   uint64 // of the last request that had one
	neededAt time.Time

	responses int       // that the loop has handled
	checking  bool      // a task asks whether the store still leads
	checkedAt time.Time // when the last such task ended

	mu       sync.Mutex
	conn     driver.FeedStream      // nil until it is open
	queue    []*feedpb.WatchRequest // not sent yet; they name each key at most once
	requests uint64                 // sent or queued
	size     int                    // of the last queued request
	sending  bool
	waiting  time.Time // since when the stream waits for the store; zero while it waits for the loop
}

// write lets fill add size bytes to a queued request, and returns that request's number.
func (s *stream) write(size int, fill func(*feedpb.WatchRequest)) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.queue) == 0 || s.size >= requestBytes {
		s.queue, s.size = append(s.queue, &feedpb.WatchRequest{}), 0
		s.requests++
	}
	fill(s.queue[len(s.queue)-1])
	s.size += size
	return s.requests
}

func (s *stream) add(r *feedpb.Range) uint64 {
	return s.write(rangeBytes+len(r.Start)+len(r.End), func(request *feedpb.WatchRequest) {
		request.Ranges = append(request.Ranges, r)
	})
}

// need tells the store which time the caller waits for, and returns how soon it must be told again.
func (s *stream) need(needed uint64, now time.Time) time.Duration {
	if needed > s.needed || now.Sub(s.neededAt) >= neededInterval {
		s.needed, s.neededAt = needed, now
		s.write(0, func(r *feedpb.WatchRequest) { r.Needed = needed })
	}
	return neededInterval - now.Sub(s.neededAt)
}

// limit tells the store after which time it need not send changes.
func (s *stream) limit(until uint64) {
	if until != s.until {
		s.until = until
		s.write(0, func(r *feedpb.WatchRequest) { r.Until = until })
	}
}

// flush starts a task that sends the queued requests.
func (s *stream) flush() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.conn == nil || s.sending || len(s.queue) == 0 {
		return
	}
	s.sending = true
	s.env.Go(func() {
		// After an error, Recv returns the reason.
		for r := s.next(); r != nil && s.conn.Send(r) == nil; r = s.next() {
		}
	})
}

func (s *stream) next() (r *feedpb.WatchRequest) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sending = len(s.queue) > 0; s.sending {
		r, s.queue[0], s.queue = s.queue[0], nil, s.queue[1:]
	}
	return r
}

// receive opens the stream, and passes its responses to deliver until an error occurs.
func (s *stream) receive(open func() (driver.FeedStream, error), deliver func(*feedpb.WatchResponse) error) error {
	s.setWaiting(s.env.Now())
	conn, err := open()
	if err != nil {
		return err
	}
	s.mu.Lock()
	s.conn = conn
	s.mu.Unlock()
	s.flush()
	for {
		response, err := conn.Recv()
		s.setWaiting(time.Time{})
		if err != nil {
			return err
		}
		if err := deliver(response); err != nil {
			return err
		}
		s.setWaiting(s.env.Now())
	}
}

func (s *stream) setWaiting(since time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = since
}

// silence returns for how long the stream has waited for the store.
func (s *stream) silence(now time.Time) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.waiting.IsZero() {
		return 0
	}
	return now.Sub(s.waiting)
}
