package client

import (
	"context"
	"math"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// CollectPoint returns the time up to which stores may delete old versions: the GC safe point,
// but no more than the time up to which the scheduler itself has ended all locks. It is 0 when
// nothing may be deleted, and always with a scheduler that does not end locks.
func (c *Client) CollectPoint(ctx context.Context) (uint64, error) {
	point, _, err := c.CollectPoints(ctx)
	return point, err
}

// CollectPoints is like CollectPoint, and also returns the points of the keyspaces with a shorter
// history, by id. In such a keyspace, the later of the two points counts.
func (c *Client) CollectPoints(ctx context.Context) (cluster uint64, keyspaces map[uint32]uint64, err error) {
	var resp *pdpb.GetGCSafePointResponse
	err = c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		resp, err = pd.GetGCSafePoint(ctx, &pdpb.GetGCSafePointRequest{Header: c.header()})
		return err
	})
	if err != nil {
		return 0, nil, err
	}

	fields := extpb.GetGCSafePointResponse(resp)
	keyspaces = make(map[uint32]uint64)
	for pairs := fields.KeyspaceCollectPoints().All(); len(pairs) >= 2; pairs = pairs[2:] {
		keyspaces[uint32(pairs[0])] = pairs[1]
	}
	return fields.CollectPoint(), keyspaces, headerError(resp.Header)
}

// UpdateServiceSafePoint keeps the versions that a read at safePoint needs, until ttl has passed. A
// ttl of 0 releases them. It returns the oldest time that remains readable: if that is after
// safePoint, the call came too late and had no effect.
func (c *Client) UpdateServiceSafePoint(ctx context.Context, service string, safePoint uint64, ttl time.Duration) (oldest uint64, err error) {
	var resp *pdpb.UpdateServiceGCSafePointResponse
	err = c.call(ctx, func(ctx context.Context, pd pdpb.PDClient) (err error) {
		resp, err = pd.UpdateServiceGCSafePoint(ctx, &pdpb.UpdateServiceGCSafePointRequest{
			Header: c.header(), ServiceId: []byte(service), SafePoint: safePoint, TTL: int64(math.Ceil(ttl.Seconds())),
		})
		return err
	})
	if err != nil {
		return 0, err
	}
	return resp.MinSafePoint, headerError(resp.Header)
}
