package locks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/txnend"
	"github.com/flotillakv/flotilla/kv/client"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/security"
)

// Ender ends the locks of one cluster. It is safe for concurrent use.
type Ender struct {
	Cluster     *cluster.Cluster
	Timestamp   func(context.Context) (uint64, error)
	Credentials credentials.TransportCredentials
	DialOptions []grpc.DialOption
	Logger      *slog.Logger

	mu   sync.Mutex
	left txnend.LocksLeft
}

// EndLocks calls the method of package kv/client, and remembers the locks that remain.
func (e *Ender) EndLocks(ctx context.Context, upTo, spareAfter uint64) (oldestSpared uint64, err error) {
	var left txnend.LocksLeft
	if err := e.WithClient(ctx, func(ctx context.Context, c *client.Client) (err error) {
		left, err = c.Internal().SweepLocks(ctx, client.Timestamp(upTo), client.Timestamp(spareAfter))
		return err
	}); err != nil {
		return 0, err
	}
	e.remember(upTo, left)
	if len(left.Stuck) > 0 {
		return 0, stuck{&left.Stuck[0]}
	}
	return left.Spared.Start, nil
}

// stuck tells the collector that a pass has failed only for some transactions.
type stuck struct{ error }

func (stuck) OthersEnded() {}

func (e stuck) Unwrap() error { return e.error }

// WithClient calls do with a new client of all keyspaces. It keeps no connection or cache between
// calls, which are rare.
func (e *Ender) WithClient(ctx context.Context, do func(context.Context, *client.Client) error) error {
	creds := e.Credentials.Clone()
	c := client.New(locator{e}, client.Options{
		ClusterID: e.Cluster.ID(), Logger: e.Logger, AllKeyspaces: true,
		DialOptions: append([]grpc.DialOption{grpc.WithTransportCredentials(creds)}, e.DialOptions...),
	})
	defer c.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go watchHandshakes(ctx, creds, cancel)
	if err := do(ctx, c); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// watchHandshakes calls fail with the reason when a TLS handshake has failed. The client would
// retry for its whole budget, and then report only that a region is unavailable.
func watchHandshakes(ctx context.Context, creds credentials.TransportCredentials, fail func(error)) {
	for env.Real().Sleep(ctx, 500*time.Millisecond) == nil {
		if why := security.Failure(creds); why != nil {
			fail(fmt.Errorf("connect to store %w", why))
		}
	}
}

// locator implements driver.Locator and driver.Timestamps.
type locator struct{ e *Ender }

func (l locator) Region(_ context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	return place(l.e.Cluster.RegionAt(key))
}

func (l locator) RegionBefore(_ context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	return place(l.e.Cluster.RegionBefore(key))
}

func place(r *cluster.Region) (*metapb.Region, *metapb.Peer, error) {
	if r == nil {
		return nil, nil, errors.New("the scheduler knows no region for a range of keys")
	}
	return r.Meta, r.Leader, nil
}

func (l locator) Store(_ context.Context, id uint64) (*metapb.Store, error) {
	s, err := l.e.Cluster.Locate(id)
	if err != nil {
		return nil, err
	}
	return s.Meta, nil
}

func (l locator) Timestamp(ctx context.Context) (uint64, error) { return l.e.Timestamp(ctx) }

// Kind tells a client of all keyspaces which API its raw requests need.
func (l locator) Kind(context.Context) (kind.Kind, error) { return l.e.Cluster.Kind(), nil }
