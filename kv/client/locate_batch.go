package client

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/client/internal/cache"
)

// scanPatience is short, because the groups whose regions are cached wait too.
const scanPatience = 500 * time.Millisecond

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
			r, _ = c.scanRegions(ctx, l, rest)
		}
		if r == nil {
			return
		}
		from = b.cut(r, from)
	}
}

// scanRegions caches the first regions in the range of some items, at most one for each item. It
// returns the region of the first item, or nil.
func (c *Client) scanRegions(ctx context.Context, l locator, items []item) (*region, error) {
	ctx, cancel := context.WithTimeout(ctx, min(scanPatience, c.options.Budget))
	defer cancel()

	from, to := items[0].place, base.NextKey(items[len(items)-1].place)
	return c.regions.LocateMany(ctx, from, func() (found []cache.Found, _ error) {
		regions, err := l.scheduler.ScanRegions(ctx, from, to, min(len(items), maxSmallGroups))
		for _, r := range regions {
			found = append(found, cache.Found{Meta: r.Meta, Leader: r.Leader})
		}
		return found, err
	})
}
