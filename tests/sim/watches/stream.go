package watches

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/client/driver"
	"github.com/flotillakv/flotilla/kv/feed"
	"github.com/flotillakv/flotilla/kv/request"
	"github.com/flotillakv/flotilla/proto/feedpb"
	"github.com/flotillakv/flotilla/tests/sim"
)

const clusterID = 7

var errBroken = errors.New("the connection is broken")

// stream stands for gRPC and the store's service. It keeps the order of messages in each direction, and
// blocks the store while the client does not read. A lost message breaks it, sometimes without notice.
type stream struct {
	*Run
	store             *Store
	toStore, toClient time.Duration // when the last message arrives
	broken            bool

	// The client's end.
	ctx      context.Context
	arrived  []*feedpb.WatchResponse
	err      error
	readable signal

	// The store's end.
	watch       *feed.Watch
	cancel      context.CancelFunc
	unread      int
	writable    signal
	answered    bool
	addedAt     uint64 // when it last got a range
	established bool   // its mark has passed that time
}

// streamKey is the key of the context value with the stream of a store's task.
type streamKey struct{}

// signal lets one task wait for a condition.
type signal struct {
	tasks *sim.Tasks
	event env.Event
}

func (s *signal) await(ctx context.Context, holds func() bool) error {
	for ctx.Err() == nil && !holds() {
		s.event = s.tasks.NewEvent()
		_ = s.event.Wait(ctx) // the loop checks ctx
	}
	return ctx.Err()
}

func (s *signal) wake() {
	if s.event != nil {
		s.event.Wake()
		s.event = nil
		s.tasks.Wake()
	}
}

// Dial opens a stream from a client's process to the store of a machine.
func (r *Run) Dial(ctx context.Context, from *sim.Tasks, machine int) (driver.FeedStream, error) {
	s := r.stores[machine]
	if !s.up() {
		return nil, errBroken
	}
	t := &stream{Run: r, store: s, ctx: ctx, cancel: func() {}, readable: signal{tasks: from}, writable: signal{tasks: s.parts.Tasks}}
	from.Go(func() {
		_ = from.NewEvent().Wait(ctx) // until the client closes the stream
		t.cut()
	})
	return t, nil
}

// cut drops all further messages, and ends the store's task.
func (t *stream) cut() {
	t.broken = true
	t.cancel()
	t.store.parts.Tasks.Wake()
}

// end gives the client an error, after the responses that are on their way.
func (t *stream) end(err error) {
	if !t.broken {
		t.cut()
		t.World.At(t.toClient, func() {
			t.err = err
			t.readable.wake()
		})
	}
}

func (t *stream) carry(last *time.Duration, arrive func()) {
	switch d, arrives := t.Delay(); {
	case t.broken:
	case arrives:
		*last = max(*last, t.World.Now()+d) + 1
		t.World.At(*last, arrive)
	default:
		if t.count(sim.BrokenStreams); t.Rand.IntN(20) == 0 {
			t.cut()
		}
		t.end(errBroken)
	}
}

// Send implements driver.FeedStream.
func (t *stream) Send(q *feedpb.WatchRequest) error {
	q = proto.CloneOf(q)
	t.carry(&t.toStore, func() { t.accept(q) })
	return t.ctx.Err()
}

// Recv implements driver.FeedStream.
func (t *stream) Recv() (*feedpb.WatchResponse, error) {
	if err := t.readable.await(t.ctx, func() bool { return len(t.arrived) > 0 || t.err != nil }); err != nil {
		return nil, err
	}
	if len(t.arrived) == 0 {
		return nil, t.err
	}
	a := t.arrived[0]
	t.arrived, t.unread = t.arrived[1:], t.unread-1
	t.writable.wake()
	return a, nil
}

// accept passes a request to the feed. In a paused process it has no effect until the tasks run again.
func (t *stream) accept(q *feedpb.WatchRequest) {
	s := t.store
	if !s.up() || t.broken {
		t.end(errBroken)
		return
	}
	t.World.Sayf("machine %d is asked to watch %v", s.machine.ID, q)
	if len(q.Ranges) > 0 {
		t.addedAt, t.established = t.Now(), false
	}
	var err error
	if t.watch == nil {
		if t.watch, err = s.feed.Open(feed.Watcher{Raw: q.Raw}); err == nil {
			ctx, cancel := context.WithCancel(context.WithValue(context.Background(), streamKey{}, t))
			t.cancel = cancel
			s.streams++
			s.parts.Tasks.Go(func() { t.serve(ctx) })
		}
	}
	if err == nil {
		err = t.watch.Add(q)
	}
	if err != nil {
		t.World.Fail("machine %d refuses to watch %v: %v", s.machine.ID, q, err)
	}
	s.parts.Tasks.Wake()
}

func (t *stream) serve(ctx context.Context) {
	defer t.end(errBroken) // also if the process dies
	s := t.store
	installs := s.parts.Store.Status().Counters.Installs
	err := t.watch.Run(ctx, func(a *feedpb.WatchResponse) error { return t.respond(ctx, a) })
	s.streams--
	t.Tally.Counts[sim.WatchedSnapshots] += s.parts.Store.Status().Counters.Installs - installs
	switch {
	case errors.As(err, new(*request.TooOld)):
		t.end(status.Error(codes.OutOfRange, err.Error()))
	case !errors.Is(err, context.Canceled) && !errors.Is(err, errBroken):
		t.World.Fail("machine %d ends a watch: %v", s.machine.ID, err)
	}
}

func (t *stream) respond(ctx context.Context, a *feedpb.WatchResponse) error {
	if a = proto.CloneOf(a); !t.answered {
		a.ClusterId, t.answered = clusterID, true
	}
	t.observe(a)
	t.carry(&t.toClient, func() {
		t.arrived = append(t.arrived, a)
		t.readable.wake()
	})
	if t.unread++; t.unread >= t.options.window {
		t.count(sim.BlockedSends)
	}
	return t.writable.await(ctx, func() bool { return t.unread < t.options.window })
}

// observe records the marks of a response, also those that no client will receive.
func (t *stream) observe(a *feedpb.WatchResponse) {
	t.World.Sayf("machine %d feeds %.900v", t.store.machine.ID, a)
	t.World.Note(a.Resolved, uint64(proto.Size(a)))
	for _, s := range a.Slices {
		if s.UpTo > s.After {
			t.record.onMark(spanOf(s.Start, s.End), s.UpTo)
		}
		if n := len(s.Changes); n > 0 && s.Changes[n-1].Commit == s.UpTo && string(s.End) == string(s.Start)+"\x00" {
			t.count(sim.PagesInKeys)
		}
	}
	t.Tally.Counts[sim.EndedRanges] += uint64(len(a.Ended))
	t.Tally.Counts[sim.NamedLocks] += uint64(len(a.Locks))
	t.established = t.established || a.Resolved > t.addedAt
}
