package client

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"github.com/pingcap/kvproto/pkg/kvrpcpb"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/internal/scanttl"
)

// PairTTL is a pair and its remaining time to live, which is 0 if it does not expire.
type PairTTL struct {
	Pair
	TTL time.Duration
}

// ScanTTL is like [Client.Scan], and also returns each pair's time to live. It is much slower with
// TiKV and with stores of earlier releases, which need a request for each key. There a concurrent
// write can change a key between the reads of its value and of its time to live.
func (c *Client) ScanTTL(ctx context.Context, s Scan) ([]PairTTL, error) {
	p := newPager(c, nil, s)
	p.askTTL = true
	return allPages(p, func(limit int) ([]PairTTL, error) {
		page, err := p.next(ctx, limit)
		if err != nil || len(page) == 0 {
			return nil, err
		}
		return c.withTTLs(ctx, page, p.rawAnswer)
	})
}

func (c *Client) withTTLs(ctx context.Context, page []Pair, answer *kvrpcpb.RawScanResponse) ([]PairTTL, error) {
	seconds, ok := scanttl.Of(answer)
	if !ok {
		return c.fetchTTLs(ctx, page)
	}
	pairs := make([]PairTTL, len(page))
	for i, p := range page {
		pairs[i] = PairTTL{p, time.Duration(seconds[i]) * time.Second}
	}
	return pairs, nil
}

// fetchTTLs asks for each key's time to live, and omits the keys that no longer exist.
func (c *Client) fetchTTLs(ctx context.Context, page []Pair) (pairs []PairTTL, err error) {
	ttls, found := make([]time.Duration, len(page)), make([]bool, len(page))
	errs, done := make([]error, maxGroups), env.NewEvent(c.options.Env)
	var ended atomic.Int32
	for w := range maxGroups {
		c.options.Env.Go(func() {
			for i := w; i < len(page) && errs[w] == nil; i += maxGroups {
				ttls[i], found[i], errs[w] = c.GetKeyTTL(ctx, page[i].Key)
			}
			if ended.Add(1) == maxGroups {
				done.Wake()
			}
		})
	}
	_ = done.Wait(context.Background()) // the workers end with ctx
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	for i, p := range page {
		if found[i] {
			pairs = append(pairs, PairTTL{p, ttls[i]})
		}
	}
	return pairs, nil
}
