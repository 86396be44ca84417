package resolvelock

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"google.golang.org/grpc"

	"github.com/flotillakv/flotilla/env"
	kv "github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/scheduler/client"
)

const (
	// maxResolvers limits the locks that a store resolves at once. Each has its own connections.
	maxResolvers = 4

	// resolveTimeout bounds the resolution of one lock or a step of a Finisher, with the wait for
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

// New returns a store's server.ResolveFunc.
func New(o Options) func(ctx context.Context, l *kvrpcpb.LockInfo, now uint64) (ended bool) {
	turns := env.NewSlots(env.Real(), maxResolvers)
	return func(ctx context.Context, l *kvrpcpb.LockInfo, now uint64) (ended bool) {
		start := kv.Timestamp(l.LockVersion)
		ttl := time.Duration(min(l.LockTtl, uint64(math.MaxInt64/time.Millisecond))) * time.Millisecond
		lock := kv.Lock{Key: l.Key, Primary: l.PrimaryLock, Start: start, Expires: start.Time().Add(ttl)}
		if !kv.Timestamp(now).Time().After(lock.Expires) {
			return false
		}
		ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
		defer cancel()
		if turns.Acquire(ctx) != nil {
			return false
		}
		defer turns.Release()
		c := o.newClient()
		defer c.Close()
		alive, err := c.ResolveLocks(ctx, []kv.Lock{lock})
		if err != nil {
			o.Logger.Debug("an expired lock that another names as its primary lock remains", "start", l.LockVersion, "err", err)
		}
		return err == nil && alive == 0
	}
}

func (o Options) newClient() *kv.Client {
	return kv.New(locator{o.Scheduler, o.Timestamp}, kv.Options{ClusterID: o.ClusterID, Logger: o.Logger, DialOptions: o.DialOptions, AllKeyspaces: true})
}

// locator implements kv.Locator and kv.Timestamps for the resolution of locks.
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
