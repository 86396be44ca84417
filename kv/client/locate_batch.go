package client

import (
	"context"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client/internal/cache"
)

// locateAll caches the regions of a batch, many with one call. Without it, a new client would find and
// serve one region after another. It ignores errors, because each group looks its region up again.
func (c *Client) locateAll(ctx context.Context, b *batch) {
	l, ok := c.locator.Locator.(locator)
	if !ok {
		return
	}

	for from := 0; from+1 < len(b.items); {
		rest := b.items[from:]
		r := c.regions.Cached(rest[0].place)
		if r == nil {
			r, _ = c.regions.LocateMany(ctx, rest[0].place, func() ([]cache.Found, error) { return c.scanRegions(ctx, l, rest) })
		}
		if r == nil {
			return
		}
		from = b.cut(r, from)
	}
}

// scanRegions returns the first regions in the range of some items, at most one for each item.
func (c *Client) scanRegions(ctx context.Context, l locator, items []item) ([]cache.Found, error) {
	ctx, cancel := either(ctx, c.ctx)
	defer cancel()
	ctx, cancel = context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	from, to := items[0].place, base.NextKey(items[len(items)-1].place)
	regions, err := l.scheduler.ScanRegions(ctx, from, to, min(len(items), maxSmallGroups))

	found := make([]cache.Found, len(regions))
	for i, r := range regions {
		found[i] = cache.Found{Meta: r.Meta, Leader: r.Leader}
	}
	return found, err
}
