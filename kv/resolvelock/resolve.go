package resolvelock

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"google.golang.org/grpc"

	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/client"
)

const (
	// maxResolutions limits the locks that a store resolves at once. Clients ask again for others.
	maxResolutions = 256

	// resolveTimeout bounds the resolution of one lock, or a step of a Finisher with the wait for
	// its turn. client-go waits for 30 seconds.
	resolveTimeout = 10 * time.Second
)

// Scheduler is the part of the scheduler's client that locates keys.
type Scheduler interface {
	GetRegion(ctx context.Context, key []byte) (*client.Region, error)
	GetStore(ctx context.Context, id uint64) (*metapb.Store, error)
}

// Options configure New and NewFinisher. All must be set.
type Options struct {
	ClusterID   uint64
	Scheduler   Scheduler
	Timestamp   func(context.Context) (uint64, error) // returns a new one from the scheduler
	DialOptions []grpc.DialOption
	Logger      *slog.Logger
}

// New returns a store's server.ResolveFunc. Its tasks are started with spawn, and end with ctx.
//
// Callers share the resolution of a lock. It continues when they leave, because a client's time-out
// may be shorter than the work.
func New(ctx context.Context, spawn func(func()), o Options) func(context.Context, *kvrpcpb.LockInfo, uint64) bool {
	r := &resolver{o: o, ctx: ctx, spawn: spawn, running: map[lockID]*resolution{}}
	return r.resolve
}

type resolver struct {
	o     Options
	ctx   context.Context
	spawn func(func())

	mu      sync.Mutex
	running map[lockID]*resolution
	client  *kv.Client // nil while nothing runs
}

type lockID struct {
	key   string
	start kv.Timestamp
}

type resolution struct {
	done  chan struct{}
	ended bool // set before done is closed
}

// resolve uses now only to avoid needless work. A new timestamp and the primary lock decide whether
// the transaction is alive.
func (r *resolver) resolve(ctx context.Context, l *kvrpcpb.LockInfo, now uint64) (ended bool) {
	lock, expired := Expired(l, now)
	if !expired {
		return false
	}

	res := r.join(lock)
	if res == nil {
		return false
	}

	select {
	case <-res.done:
		return res.ended
	case <-ctx.Done():
		return false
	}
}

// Expired converts a lock for the client's ResolveLocks, if it has expired at the timestamp now.
func Expired(l *kvrpcpb.LockInfo, now uint64) (_ kv.Lock, expired bool) {
	lock := lockOf(l)
	if !kv.Timestamp(now).Time().After(lock.Expires) {
		return kv.Lock{}, false
	}
	return lock, true
}

func lockOf(l *kvrpcpb.LockInfo) kv.Lock {
	start := kv.Timestamp(l.LockVersion)
	ttl := time.Duration(min(l.LockTtl, uint64(math.MaxInt64/time.Millisecond))) * time.Millisecond
	expires := start.Time().Add(ttl)

	// A pessimistic lock may name a former primary key, whose state is not the transaction's outcome.
	return kv.Lock{
		Key: bytes.Clone(l.Key), Primary: bytes.Clone(l.PrimaryLock), Start: start, Expires: expires,
		Pessimistic: l.LockType == kvrpcpb.Op_PessimisticLock,
	}
}

// join returns the resolution of a lock, and starts it if necessary. It returns nil if it cannot.
func (r *resolver) join(lock kv.Lock) *resolution {
	r.mu.Lock()
	defer r.mu.Unlock()

	id := lockID{string(lock.Key), lock.Start}
	if res := r.running[id]; res != nil {
		return res
	}
	if len(r.running) == maxResolutions || r.ctx.Err() != nil {
		return nil
	}

	if r.client == nil {
		r.client = r.o.newClient()
	}
	c, res := r.client, &resolution{done: make(chan struct{})}
	r.running[id] = res
	r.spawn(func() {
		res.ended = r.run(c, lock)
		last := r.remove(id)
		close(res.done)
		if last {
			c.Close()
		}
	})
	return res
}

func (r *resolver) run(c *kv.Client, lock kv.Lock) (ended bool) {
	ctx, cancel := context.WithTimeout(r.ctx, resolveTimeout)
	defer cancel()

	alive, err := c.Internal().ResolveLocks(ctx, []kv.Lock{lock})
	if err != nil {
		r.o.Logger.Debug("an expired lock could not be resolved for a client", "start", uint64(lock.Start), "err", err)
	}
	return err == nil && alive == 0
}

// remove forgets a resolution, and reports whether it was the last user of its client.
func (r *resolver) remove(id lockID) (last bool) {
	r.mu.Lock()
	defer r.mu.Unlock()

	delete(r.running, id)
	if len(r.running) == 0 {
		r.client = nil
	}
	return r.client == nil
}

func (o Options) newClient() *kv.Client {
	return kv.New(locator{o.Scheduler, o.Timestamp}, kv.Options{ClusterID: o.ClusterID, Logger: o.Logger, DialOptions: o.DialOptions, AllKeyspaces: true})
}

// locator implements driver.Locator and driver.Timestamps for the resolution of locks.
type locator struct {
	scheduler Scheduler
	timestamp func(context.Context) (uint64, error)
}

func (l locator) Region(ctx context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	r, err := l.scheduler.GetRegion(ctx, key)
	if err != nil || r == nil {
		return nil, nil, cmp.Or(err, errors.New("the scheduler knows no region for a key"))
	}
	return r.Meta, r.Leader, nil
}

func (locator) RegionBefore(context.Context, []byte) (*metapb.Region, *metapb.Peer, error) {
	return nil, nil, errors.ErrUnsupported // only reverse scans need it
}

func (l locator) Store(ctx context.Context, id uint64) (*metapb.Store, error) {
	return l.scheduler.GetStore(ctx, id)
}

func (l locator) Timestamp(ctx context.Context) (uint64, error) { return l.timestamp(ctx) }
