package stream

import (
	"context"
	"io"
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/tikvpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/kv/client/internal/cache"
)

const (
	frameCalls = 512     // most calls in a frame
	frameBytes = 1 << 20 // a frame is complete once it reaches this size
)

// The errors of a call. ErrUnknownKind is the cause of a [Lost].
var (
	ErrNotSent     = errors.New("the stream ended before the request was sent")
	ErrUnknownKind = errors.New("answer of an unknown kind")

	errNotTaken = errors.New("the store is stopping and did not take the request")
	errTimedOut = errors.New("no answer in time")
	errGivenUp  = errors.New("no answer, and another store can serve the region now")
)

// Lost means that a request may have been sent but got no response.
type Lost struct{ Cause error }

func (e *Lost) Error() string { return "connection lost: " + e.Cause.Error() }
func (e *Lost) Unwrap() error { return e.Cause }

// notSent is ErrNotSent with the status of the stream, so that a refusal is final for queued calls too.
type notSent struct{ cause error }

func (e notSent) Error() string      { return e.cause.Error() + ": " + ErrNotSent.Error() }
func (e notSent) Unwrap() error      { return ErrNotSent }
func (e notSent) As(target any) bool { return errors.As(e.cause, target) }

// stream is one BatchCommands stream and its calls. Callers append to queue. The sender
// moves queued calls to inFlight and sends them in frames. The receiver finishes them.
//
// INVARIANT: an unfinished call is in queue or in inFlight, and the goroutine that removes
// it finishes it. Both stay empty once broken is set.
type stream struct {
	patience time.Duration // how long a call may be in flight
	wake     chan struct{}
	now      func() time.Time
	ctx      context.Context
	end      context.CancelFunc

	mu       sync.Mutex
	queue    []*call
	inFlight map[uint64]*call
	lastID   uint64
	broken   error
}

// openStream opens a stream in the background while calls wait in its queue. The first
// call is queued before opening can fail.
func openStream(ctx context.Context, client tikvpb.TikvClient, first *call, patience time.Duration, now func() time.Time) *stream {
	ctx, end := context.WithCancel(ctx)
	s := &stream{
		patience: patience,
		wake:     make(chan struct{}, 1),
		now:      now,
		ctx:      ctx,
		end:      end,
		queue:    []*call{first},
		inFlight: make(map[uint64]*call),
	}
	s.wake <- struct{}{}
	go s.run(ctx, client)
	return s
}

// add queues the call. It returns false if the stream has ended.
func (s *stream) add(c *call) bool {
	s.mu.Lock()
	if s.broken != nil {
		s.mu.Unlock()
		return false
	}
	s.queue = append(s.queue, c)
	first := len(s.queue) == 1
	s.mu.Unlock()
	if first {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
	return true
}

// await waits until the call finishes or ctx is done. The call must not be used afterwards.
func (s *stream) await(ctx context.Context, c *call) (Answer, error) {
	select {
	case <-c.done: // a response that has arrived counts, even if ctx is done too
		return c.result()
	default:
	}

	select {
	case <-c.done:
		return c.result()
	case <-ctx.Done():
	}

	taken, sent := s.cancel(c)
	if taken {
		c.release()
	} // else another goroutine is finishing the call and still refers to it
	if taken && !sent {
		return nil, ctx.Err()
	}
	return nil, &Lost{ctx.Err()}
}

// cancel removes the call. taken is false if another goroutine has removed it to finish
// it; sent reports whether the store may have received it.
func (s *stream) cancel(c *call) (taken, sent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, flying := s.inFlight[c.id]; flying && s.inFlight[c.id] == c {
		delete(s.inFlight, c.id)
		return true, true
	}
	for i, q := range s.queue {
		if q == c {
			s.queue = append(s.queue[:i], s.queue[i+1:]...)
			return true, false
		}
	}
	return false, false
}

func (s *stream) run(ctx context.Context, client tikvpb.TikvClient) {
	rpc, err := client.BatchCommands(ctx)
	if err != nil {
		s.fail(err)
		return
	}
	go s.receive(rpc)
	if err := s.send(ctx, rpc); err != io.EOF {
		s.fail(err)
	} // else the stream is over, and receive learns why
}

func (s *stream) send(ctx context.Context, rpc tikvpb.Tikv_BatchCommandsClient) error {
	var frame tikvpb.BatchCommandsRequest
	overdue := time.NewTicker(s.patience/4 + time.Millisecond)
	defer overdue.Stop()
	for {
		select {
		case <-s.wake:
		case <-overdue.C:
			s.endOverdue()
			continue
		case <-ctx.Done():
			return ctx.Err()
		}
		s.gather(runtime.Gosched)
		for s.fill(&frame) {
			if err := rpc.Send(&frame); err != nil {
				return err
			}
		}
	}
}

// gather yields to other goroutines while the queue keeps growing, so that their calls
// share a frame and the store replicates them together.
func (s *stream) gather(yield func()) {
	for before, waiting := 0, 1; before < waiting && waiting < frameCalls; {
		before = waiting
		yield()
		s.mu.Lock()
		waiting = len(s.queue)
		s.mu.Unlock()
	}
}

// fill moves calls from the queue to inFlight and the frame, and reports whether there were any.
func (s *stream) fill(frame *tikvpb.BatchCommandsRequest) bool {
	clear(frame.Requests)
	frame.Requests, frame.RequestIds = frame.Requests[:0], frame.RequestIds[:0]
	now := s.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	bytes := 0
	for _, c := range s.queue {
		if len(frame.Requests) == frameCalls || bytes >= frameBytes {
			break
		}
		s.lastID++
		c.id, c.sentAt = s.lastID, now
		s.inFlight[c.id] = c
		frame.Requests = append(frame.Requests, c.request)
		frame.RequestIds = append(frame.RequestIds, c.id)
		bytes += c.bytes
	}
	rest := copy(s.queue, s.queue[len(frame.Requests):])
	clear(s.queue[rest:])
	s.queue = s.queue[:rest]
	return len(frame.Requests) > 0
}

func (s *stream) receive(rpc tikvpb.Tikv_BatchCommandsClient) {
	var answered []*call
	for {
		frame, err := rpc.Recv()
		if err != nil {
			s.fail(err)
			return
		}
		if len(frame.Responses) != len(frame.RequestIds) {
			s.fail(errors.Errorf("frame with %d answers to %d requests", len(frame.Responses), len(frame.RequestIds)))
			return
		}
		answered = s.take(frame.RequestIds, answered[:0])
		for i, c := range answered {
			if c == nil {
				continue // canceled, or an unknown id
			}
			if a := Unpack(frame.Responses[i]); a != nil {
				c.finish(a, nil)
			} else {
				c.finish(nil, &Lost{ErrUnknownKind})
			}
		}
		clear(answered)
	}
}

// take removes the calls with these ids from inFlight and returns them, nil for an unknown id.
func (s *stream) take(ids []uint64, answered []*call) []*call {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		answered = append(answered, s.inFlight[id])
		delete(s.inFlight, id)
	}
	return answered
}

// endOverdue ends the calls that a live stream has not answered for too long.
func (s *stream) endOverdue() {
	before := s.now().Add(-s.patience)
	var overdue []*call
	s.mu.Lock()
	for id, c := range s.inFlight {
		if c.sentAt.Before(before) {
			overdue = append(overdue, c)
			delete(s.inFlight, id)
		}
	}
	s.mu.Unlock()
	for _, c := range overdue {
		c.finish(nil, &Lost{errTimedOut})
	}
}

// target keeps a region's reads on any replica apart from the calls to its leader.
type target struct {
	region     uint64
	anyReplica bool
}

func targetOf(r *cache.Region) target { return target{r.Meta.Id, r.ForReplica()} }

// Silent implements Watched.
func (s *stream) Silent(since time.Time) []*cache.Region {
	regions := map[target]*cache.Region{}
	s.mu.Lock()
	for _, c := range s.inFlight {
		if c.sentAt.Before(since) {
			regions[targetOf(c.region)] = c.region
		}
	}
	for _, c := range s.queue {
		if c.sentAt.IsZero() {
			c.sentAt = s.now()
		} else if c.sentAt.Before(since) {
			regions[targetOf(c.region)] = c.region
		}
	}
	s.mu.Unlock()
	return slices.Collect(maps.Values(regions))
}

// GiveUp implements Watched.
func (s *stream) GiveUp(r *cache.Region) {
	var sent, unsent []*call
	s.mu.Lock()
	for id, c := range s.inFlight {
		if targetOf(c.region) == targetOf(r) {
			sent = append(sent, c)
			delete(s.inFlight, id)
		}
	}
	s.queue = slices.DeleteFunc(s.queue, func(c *call) bool {
		if targetOf(c.region) != targetOf(r) {
			return false
		}
		unsent = append(unsent, c)
		return true
	})
	s.mu.Unlock()
	for _, c := range sent {
		c.finish(nil, &Lost{errGivenUp})
	}
	for _, c := range unsent {
		c.finish(nil, errors.WithMessage(ErrNotSent, errGivenUp.Error()))
	}
}

// fail ends the stream and every call on it. The first cause counts.
func (s *stream) fail(cause error) {
	s.mu.Lock()
	if s.broken != nil {
		s.mu.Unlock()
		return
	}
	s.broken = cause
	queue, inFlight := s.queue, s.inFlight
	s.queue, s.inFlight = nil, nil
	s.mu.Unlock()

	s.end()
	for _, c := range queue {
		c.finish(nil, notSent{cause})
	}
	// A store that closes a stream cleanly has answered every request that it accepted.
	left := error(&Lost{cause})
	if cause == io.EOF {
		left = errNotTaken
	}
	for _, c := range inFlight {
		c.finish(nil, left)
	}
}
