package client

import (
	"context"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/flotillakv/flotilla/kv/client/driver"
)

// watched implements watch.Cluster.
type watched struct{ *Client }

func (c watched) Feed(ctx context.Context, store uint64, failed bool) (driver.FeedStream, error) {
	switch t := c.options.Transport.(type) {
	case nil:
		return c.stores.Feed(ctx, store, failed)
	case driver.FeedTransport:
		return t.Feed(ctx, store)
	}
	return nil, status.Error(codes.InvalidArgument, "the client's Transport does not implement FeedTransport")
}

func (c watched) Now(ctx context.Context) (uint64, error) {
	now, err := c.Client.Now(ctx)
	return uint64(now), err
}

func (c watched) SafePoint(ctx context.Context) (uint64, error) {
	l, ok := c.locator.Locator.(locator)
	for p := c.newRetrier("watch"); ok; {
		brief, cancel := context.WithTimeout(ctx, lookupTimeout)
		point, err := l.scheduler.CollectPoint(brief)
		if cancel(); err == nil {
			return point, nil
		}
		if err := c.afterLookup(ctx, &p, lookupError(err)); err != nil {
			return 0, err
		}
	}
	return 0, nil // with another Locator, only the stores check the position
}

func (c watched) Locks(ctx context.Context, start, end []byte, upTo uint64) ([]*kvrpcpb.LockInfo, []byte, error) {
	return c.pageOfLocks(ctx, start, end, Timestamp(upTo))
}

func (c watched) Resolve(ctx context.Context, held []*kvrpcpb.LockInfo) (alive bool, err error) {
	left, err := c.resolveLocks(ctx, held)
	return left > 0, err
}
