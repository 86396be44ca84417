package client

import (
	"context"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/kv/client/driver"
)

// closing wraps a Locator so that its calls, including pending ones, fail with ErrClosed
// once the client is closed.
type closing struct {
	driver.Locator
	client context.Context
	owned  bool // Close closes the Locator too, which ends its calls
}

func (l closing) Region(ctx context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	return l.region(ctx, key, l.Locator.Region)
}

func (l closing) RegionBefore(ctx context.Context, key []byte) (*metapb.Region, *metapb.Peer, error) {
	return l.region(ctx, key, l.Locator.RegionBefore)
}

func (l closing) region(ctx context.Context, key []byte, ask func(context.Context, []byte) (*metapb.Region, *metapb.Peer, error)) (*metapb.Region, *metapb.Peer, error) {
	ctx, cancel := either(ctx, l.client)
	defer cancel()
	r, leader, err := ask(ctx, key)
	return r, leader, closedError(l.client, err)
}

func (l closing) Store(ctx context.Context, id uint64) (*metapb.Store, error) {
	ctx, cancel := either(ctx, l.client)
	defer cancel()
	s, err := l.Locator.Store(ctx, id)
	return s, closedError(l.client, err)
}

func (l closing) Timestamp(ctx context.Context) (uint64, error) {
	source, ok := l.Locator.(driver.Timestamps)
	if !ok {
		return 0, &Refused{Op: "timestamp", Reason: "the client's Locator does not implement Timestamps"}
	}
	if !l.owned {
		var cancel context.CancelFunc
		ctx, cancel = either(ctx, l.client)
		defer cancel()
	}
	now, err := source.Timestamp(ctx)
	return now, closedError(l.client, err)
}

// either returns a context that ends with ctx or with the client.
func either(ctx, client context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	stop := context.AfterFunc(client, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

// closedError returns err, or for any error of a closed client the reason: ErrClosed or errMoved.
func closedError(client context.Context, err error) error {
	if err != nil && client.Err() != nil {
		return context.Cause(client)
	}
	return err
}
