package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client/driver"
	"github.com/flotillakv/flotilla/kv/client/internal/changes"
	"github.com/flotillakv/flotilla/proto/feedpb"
)

// neededInterval repeats a needed time, which a store remembers for a second.
const neededInterval = 800 * time.Millisecond

var errFinished = errors.New("the watch has finished")

type loop struct {
	Config
	yield    Yield
	sequence *changes.Sequence
	mailbox  mailbox
	streams  []*stream

	clusterID uint64
	began     time.Time
	present   uint64 // a timestamp from just before began
	served    bool   // a store has sent a slice, a mark or a lock

	unserved      bool                 // ranges may wait for a store
	placing       bool                 // a task finds stores
	failedLookups int                  // in a row
	silences      map[uint64]int       // by store, since the last mark
	broken        map[uint64]time.Time // when the stream to a store last broke

	locks     []*feedpb.Lock // that wait to be resolved
	resolving bool
	warned    bool // the last attempt has failed
}

func newLoop(c Config, now uint64, yield Yield) *loop {
	return &loop{
		Config: c, yield: yield, sequence: changes.New(c.Options), mailbox: mailbox{env: c.Env},
		clusterID: cmp.Or(c.ClusterID, c.AfterCluster), began: c.Env.Now(), present: now,
		unserved: true, broken: map[uint64]time.Time{}, silences: map[uint64]int{},
	}
}

func (l *loop) run(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for err == nil {
		err = l.step(ctx)
	}
	if errors.Is(err, errFinished) {
		return nil
	}
	return err
}

func (l *loop) step(ctx context.Context) error {
	now := l.Env.Now()
	needed, wait := l.needed(now)
	for _, s := range l.streams {
		left := l.timeLeft(s, maxSilence, now)
		if left <= 0 {
			return l.giveUp(s, errSilent)
		}
		wait = min(wait, left, l.checkLeaderIfOverdue(ctx, s, now))
		if needed > s.resolved {
			wait = min(wait, s.need(needed, now))
		}
		s.limit(l.sequence.Limit())
		if s.cancel == nil { // only now, because the first request needs a range
			l.open(ctx, s)
		}
		s.flush()
	}
	l.startPlacing(ctx)
	l.startResolving(ctx)
	for _, posted := range l.mailbox.take(ctx, wait) {
		if ctx.Err() != nil {
			break
		}
		if err := posted(); err != nil {
			return err
		}
	}
	return ctx.Err()
}

// needed returns the time that the caller waits for, and how long the loop may sleep before it asks again.
func (l *loop) needed(now time.Time) (needed uint64, wait time.Duration) {
	needed = max(l.present, l.sequence.Buffered())
	if l.Until == 0 {
		return needed, maxSilence
	}
	// A watch that ends tomorrow must not hurry the stores until then.
	if left := base.Time(l.Until).Sub(base.Time(l.present).Add(now.Sub(l.began))); left > 0 {
		return needed, min(left, maxSilence)
	}
	return l.Until, maxSilence
}

// streamTo returns the stream to a store, and adds one if there is none.
func (l *loop) streamTo(store uint64) *stream {
	if i := slices.IndexFunc(l.streams, func(s *stream) bool { return s.store == store }); i >= 0 {
		return l.streams[i]
	}
	s := &stream{store: store, env: l.Env, early: l.sequence.Choosing()}
	l.streams = append(l.streams, s)
	s.write(0, func(r *feedpb.WatchRequest) {
		r.ClusterId, r.Raw, r.ApiV2, r.AllKeyspaces = l.clusterID, l.Raw, l.V2, l.AllKeyspaces
		r.KeyspaceId, r.ReadsCompressedEtcd = l.KeyspaceID, true
		r.ClockTime = l.clockTime()
	})
	return s
}

// open starts the task that receives a stream's responses.
func (l *loop) open(ctx context.Context, s *stream) {
	streaming, cancel := context.WithCancel(ctx)
	s.cancel = cancel
	post := func(f func() error) {
		l.mailbox.post(func() error {
			if !slices.Contains(l.streams, s) {
				return nil
			}
			return f()
		})
	}
	_, failed := l.broken[s.store]
	open := func() (driver.FeedStream, error) { return l.Cluster.Feed(streaming, s.store, failed) }
	l.Env.Go(func() {
		err := s.receive(open, func(r *feedpb.WatchResponse) error {
			taken := env.NewEvent(l.Env)
			post(func() error {
				taken.Wake()
				return l.handle(ctx, s, r)
			})
			return taken.Wait(streaming)
		})
		post(func() error { return l.broke(s, err) })
	})
}

func (l *loop) handle(ctx context.Context, s *stream, r *feedpb.WatchResponse) error {
	l.clusterID = cmp.Or(l.clusterID, r.ClusterId)
	l.served = l.served || len(r.Slices) > 0 || r.Resolved != 0 || len(r.Locks) > 0
	s.resolved = r.Resolved
	s.responses++
	l.noteLocks(r.Locks)
	events, err := l.sequence.Apply(s.store, r)
	for _, e := range events {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if e.Kind == changes.Resolved {
			clear(l.silences)
		}
		if !l.yield(e, l.clusterID) {
			return errFinished
		}
	}
	switch {
	case l.sequence.Done():
		return errFinished
	case l.sequence.NextPass():
		for len(l.streams) > 0 {
			l.close(l.streams[0])
		}
		l.unserved = true
	case err != nil:
		return l.broke(s, err)
	case len(r.Ended) > 0:
		if !l.sequence.Serves(s.store) {
			l.close(s)
		}
		return l.retry(fmt.Errorf("store %d has no current replica of a region", s.store))
	}
	return nil
}

func (l *loop) close(s *stream) {
	if s.cancel != nil {
		s.cancel()
	}
	l.streams = slices.DeleteFunc(l.streams, func(other *stream) bool { return other == s })
}

// broke ends a stream, and lets its ranges continue elsewhere unless the cause is final.
func (l *loop) broke(s *stream, cause error) error {
	askAgain := s.early && status.Code(cause) == codes.OutOfRange // the collected versions may precede the start
	if err := l.final(s.store, cause); err != nil && !askAgain {
		return err
	}
	l.close(s)
	l.sequence.Break(s.store)
	l.broken[s.store] = l.Env.Now()
	return l.retry(fmt.Errorf("store %d: %w", s.store, cause))
}

// retry notes that ranges are unserved. It fails if the budget is spent and the watch has not begun.
func (l *loop) retry(cause error) error {
	if took := l.Env.Now().Sub(l.began); !l.served && took > l.Budget {
		return &Unavailable{Took: took, Cause: cause}
	}
	l.Logger.Debug("watch looks for another replica", "err", cause)
	l.unserved = true
	return nil
}
