package surrealdb

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/pingcap/kvproto/pkg/errorpb"
	"github.com/pingcap/kvproto/pkg/keyspacepb"
	"github.com/pingcap/kvproto/pkg/kvrpcpb"
	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pingcap/kvproto/pkg/tikvpb"
	"golang.org/x/sync/errgroup"
)

// client sends requests to the leaders of regions.
type client struct {
	scheduler pdpb.PDClient
	keyspaces keyspacepb.KeyspaceClient
	version   kvrpcpb.APIVersion
	header    *pdpb.RequestHeader
	stores    map[uint64]tikvpb.TikvClient

	mu      sync.Mutex
	regions []*region
}

// span is the keys from start up to end. An empty end is no bound.
type span struct{ start, end string }

func (s span) has(key string) bool { return s.start <= key && (s.end == "" || key < s.end) }

func spanOf(key string) span { return span{key, key + "\x00"} }

// region is what the scheduler has said of a region.
type region struct {
	span
	tikvpb.TikvClient // of the leader; nil during an election
	context           *kvrpcpb.Context
}

// now returns a new timestamp.
func (c *client) now(ctx context.Context) (uint64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := c.scheduler.Tso(ctx)
	if err != nil {
		return 0, err
	}
	if err := stream.Send(&pdpb.TsoRequest{Header: c.header, Count: 1}); err != nil {
		return 0, err
	}
	answer, err := stream.Recv()
	if err == nil && answer.Count != 1 {
		err = fmt.Errorf("asked for one timestamp: %v", answer)
	}
	return uint64(answer.GetTimestamp().GetPhysical()<<18 + answer.GetTimestamp().GetLogical()), err
}

// encode returns a key as the bounds of regions have it: groups of 8 bytes, each followed
// by 255 minus its padding.
func encode(key string) (encoded []byte) {
	for ; len(key) >= 8; key = key[8:] {
		encoded = append(append(encoded, key[:8]...), 255)
	}
	padding := 8 - len(key)
	return slices.Concat(encoded, []byte(key), make([]byte, padding), []byte{byte(255 - padding)})
}

func decode(encoded []byte) (key string) {
	for group := range slices.Chunk(encoded, 9) {
		key += string(group[:8-(255-group[8])])
	}
	return key
}

func (c *client) locate(ctx context.Context, key string) (*region, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.regions, func(r *region) bool { return r.has(key) }); i >= 0 {
		return c.regions[i], nil
	}
	answer, err := c.scheduler.GetRegion(ctx, &pdpb.GetRegionRequest{Header: c.header, RegionKey: encode(key)})
	if err != nil {
		return nil, err
	}
	meta := answer.GetRegion()
	r := &region{
		span: span{decode(meta.GetStartKey()), decode(meta.GetEndKey())}, TikvClient: c.stores[answer.Leader.GetStoreId()],
		context: &kvrpcpb.Context{RegionId: meta.GetId(), RegionEpoch: meta.GetRegionEpoch(), Peer: answer.Leader, ApiVersion: c.version},
	}
	c.regions = append(c.regions, r)
	return r, nil
}

func (c *client) forget(r *region) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.regions = slices.DeleteFunc(c.regions, func(cached *region) bool { return cached == r })
}

// pause waits before a retry: 2 ms at first, then twice as long, up to 500 ms.
func pause(ctx context.Context, retries int) error {
	select {
	case <-time.After(min(2*time.Millisecond<<min(retries, 8), 500*time.Millisecond)):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// response is any response of a store.
type response interface{ GetRegionError() *errorpb.Error }

// A sender sends the request for the part of a span that lies in one region. It returns a
// nil response if that part needs none.
type sender func(r *region, part span) (response, error)

// each sends to all regions of a span at once, and returns their responses in no order.
// After a region error it cuts that region's part anew.
func (c *client) each(ctx context.Context, all span, retries int, send sender) ([]response, error) {
	var mu sync.Mutex
	var responses []response
	var parts errgroup.Group
	for rest, last := all, false; !last; {
		r, err := c.locate(ctx, rest.start)
		if err != nil {
			_ = parts.Wait() // the first error is enough
			return nil, err
		}
		part := rest
		if last = r.end == "" || !rest.has(r.end); !last {
			part.end, rest.start = r.end, r.end
		}
		parts.Go(func() error {
			got, err := c.one(ctx, r, part, retries, send)
			mu.Lock()
			defer mu.Unlock()
			responses = append(responses, got...)
			return err
		})
	}
	err := parts.Wait()
	return responses, err
}

func (c *client) one(ctx context.Context, r *region, part span, retries int, send sender) ([]response, error) {
	if r.TikvClient != nil {
		answer, err := send(r, part)
		if err != nil || answer == nil {
			return nil, err
		}
		switch e := answer.GetRegionError(); {
		case e == nil:
			return []response{answer}, nil
		case e.ServerIsBusy != nil || e.RaftEntryTooLarge != nil || e.MaxTimestampNotSynced != nil:
			return nil, fmt.Errorf("a region error that the client does not retry: %v", e)
		}
	}
	c.forget(r)
	if err := pause(ctx, retries); err != nil {
		return nil, err
	}
	return c.each(ctx, part, retries+1, send)
}

// eachKey is each for the regions that hold some of the keys.
func (c *client) eachKey(ctx context.Context, keys []string, send func(r *region, keys [][]byte) (response, error)) ([]response, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	return c.each(ctx, span{slices.Min(keys), spanOf(slices.Max(keys)).end}, 0, func(r *region, part span) (response, error) {
		var inside [][]byte
		for _, key := range slices.Sorted(slices.Values(keys)) {
			if part.has(key) {
				inside = append(inside, []byte(key))
			}
		}
		if inside == nil {
			return nil, nil
		}
		return send(r, inside)
	})
}

// at sends to the region of one key.
func at[R response](ctx context.Context, c *client, key string, send func(*region) (R, error)) (answer R, err error) {
	answers, err := c.each(ctx, spanOf(key), 0, func(r *region, _ span) (response, error) { return send(r) })
	if err != nil {
		return answer, err
	}
	return answers[0].(R), nil
}
