package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// DefaultInterval is the time between the layers of Follow, unless FollowOptions say otherwise.
const DefaultInterval = 10 * time.Second

// FollowOptions configure Follow. Rate and Progress apply only to its full backups.
type FollowOptions struct {
	ChainOptions

	// Interval is the time between two layers.
	Interval time.Duration

	// Added is called for each full backup and layer once it is durable. It may be nil. No calls of
	// Added, Notify and Progress overlap.
	Added func(Added)
}

// Follow is like [CreateIncremental], but adds a layer in every interval, until it returns the error
// of ctx. It first writes the changes that it has received, which takes at most 20 seconds. It
// returns another error if that write fails, and makes a remark if it must leave some changes to the
// next call. The hold stays, so that call continues the chain.
//
// It keeps checking what it has checked at its start. It begins a new chain if files are lost or the
// cluster has gone back to older disks, and fails if it has lost a right.
//
// Once it has a chain, it outlasts outages of the cluster and of the URL. A chain that is older than
// FullEvery gets layers until its successor has reached the present. Of two calls that follow one
// chain, one fails. In a standby it waits for the promotion, and then begins a new chain.
func Follow(ctx context.Context, cluster Cluster, url string, o FollowOptions) error {
	j, err := openChainJob(ctx, cluster, url, o.ChainOptions)
	if err != nil {
		return err
	}
	defer j.close()
	f := following{chainJob: j, interval: cmp.Or(max(o.Interval, 0), DefaultInterval), announce: serialized(j.callbacks, o.Added)}
	j.follower, j.frequent = fmt.Sprintf("%016x", rand.Uint64()), f.interval <= extpb.MaxFollowInterval
	for {
		switch err = f.attempt(ctx, err); {
		case errors.As(err, new(*lastLayerError)):
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		case j.mustBeginAgain(err):
			j.options.NewChain = true
		case errors.Is(err, errStandby):
			j.awaitPromotion(ctx)
		case !j.started || isFinal(err):
			return err
		default:
			errors.As(err, &j.suspect)
			j.notef("no layers are added for now, and the job tries again: %v", err)
		}
		if err := env.Real().Sleep(ctx, min(f.interval, DefaultInterval)/2); err != nil {
			return err
		}
	}
}

// awaitPromotion returns when the cluster is no standby any more, or ctx has ended.
func (j *chainJob) awaitPromotion(ctx context.Context) {
	j.notef("the cluster is a standby, so its backups begin after its promotion")
	j.watchRole(ctx, func(state *keyspace.Standby) bool { return !state.Follows() })
}

func serialized[T any](mu *sync.Mutex, f func(T)) func(T) {
	return func(value T) {
		mu.Lock()
		defer mu.Unlock()
		if f != nil {
			f(value)
		}
	}
}

// isFinal reports whether an error needs the user.
func isFinal(err error) bool {
	entry, _ := errcode.Of(err)
	final := []string{errcode.PermissionDenied, errcode.FailedPrecondition, errcode.NotFound, errcode.Usage, errcode.InvalidRequest}
	return slices.Contains(final, entry.Code) && !errors.Is(err, errOtherWriter)
}

// following is one run of Follow.
type following struct {
	*chainJob
	interval time.Duration
	announce func(Added)
}

// attempt follows the newest chain and its successors until an error, given that of the last attempt.
func (f following) attempt(ctx context.Context, last error) error {
	c, err := f.continued(ctx)
	if err != nil {
		return err
	}

	announcing, stopAnnouncing := context.WithCancel(ctx)
	var announcer sync.WaitGroup
	announcer.Go(func() { f.watchRole(announcing, func(*keyspace.Standby) bool { return false }) })
	defer announcer.Wait()
	defer stopAnnouncing()

	if c == nil {
		if c, err = f.beginChain(ctx, nil); err != nil {
			return err
		}
	}
	if winner := c.layers.Last.Follower; errors.Is(last, errOtherWriter) && winner != "" && winner != f.follower {
		return problem.NotMet("one job for each URL", "another job follows chain %s, so this one ends", c.full.ID)
	}

	c.releaseOlder(ctx)
	for s := f.start(ctx, c); ; {
		if c = f.successor(s); c == nil {
			return s.stop()
		}
		next := f.start(ctx, c)
		<-next.current.Done()
		_ = s.stop() // its failure does not concern the successor
		s = next
		c.releaseOlder(ctx)
	}
}

func (f following) beginChain(ctx context.Context, extendPredecessor func(context.Context, uint64) error) (*chainWriter, error) {
	c, err := f.begin(ctx, extendPredecessor)
	if err == nil {
		f.announce(c.added())
	}
	return c, err
}

// successor begins a new chain when it is due. It returns nil if the stream ends first.
func (f following) successor(s *stream) *chainWriter {
	for <-s.due.Done(); s.running.Err() == nil; {
		s.chain.noteDue()
		c, err := f.beginChain(s.running, func(ctx context.Context, to uint64) (err error) {
			for s.end.Load() < to && err == nil {
				err = env.Real().Sleep(ctx, f.interval/10)
			}
			return err
		})
		if err == nil || s.running.Err() != nil {
			return c
		}
		f.notef("the new chain has not begun, so the old one continues: %v", err)
		_ = env.Real().Sleep(s.running, 30*f.interval) // the loop ends with the context
	}
	return nil
}

// stream is the goroutine that adds the layers of one chain. Its contexts end with it at the latest.
type stream struct {
	chain   *chainWriter
	end     *atomic.Uint64 // the chain's last restorable time, once it has added a layer
	running context.Context
	current context.Context // ends when the chain has reached the time at which the stream began
	due     context.Context // ends when the chain needs a successor
	stop    func() error
}

func (f following) start(ctx context.Context, c *chainWriter) *stream {
	running, cancel := context.WithCancel(ctx)
	current, isCurrent := context.WithCancel(running)
	due, isDue := context.WithCancel(running)
	result, end := make(chan error, 1), new(atomic.Uint64)
	loop := &layerLoop{chainWriter: c, interval: f.interval, durable: func(caughtUp bool) {
		if last := c.layers.Last; !last.Gaps.Contains(last.UpTo) {
			end.Store(last.UpTo)
		}
		f.announce(c.added())
		if caughtUp {
			isCurrent()
		}
		if c.due() {
			isDue()
		}
	}}
	go func() {
		defer cancel()
		result <- loop.run(running)
	}()
	return &stream{c, end, running, current, due, func() error {
		cancel()
		return <-result
	}}
}
