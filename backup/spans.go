package backup

import (
	"context"
	"encoding/hex"
	"fmt"

	"github.com/flotillakv/flotilla/internal/bulk"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// span is a range that one goroutine copies. It ends where the next begins.
type span struct {
	From     []byte
	Estimate uint64 // of its bytes
}

// spans divides the keys with a prefix into about n ranges of equal size, at the bounds of regions.
// The ranges always cover the prefix, whatever the scheduler reports.
func (c *connection) spans(ctx context.Context, prefix []byte, n int) ([]span, error) {
	regions, err := c.regions(ctx, prefix)
	var total uint64
	for _, r := range regions {
		total += r.Estimate
	}
	spans := regions[:1]
	for _, r := range regions[1:] {
		if last := &spans[len(spans)-1]; len(regions) > n && last.Estimate*uint64(n) < total {
			last.Estimate += r.Estimate
		} else {
			spans = append(spans, r)
		}
	}
	return spans, err
}

// regions returns a span for each region that overlaps a prefix, and at least one.
func (c *connection) regions(ctx context.Context, prefix []byte) ([]span, error) {
	const pageSize = 1000
	spans, end := []span{{From: prefix}}, bulk.PrefixEnd(prefix)
	for from := c.bound(prefix); ; {
		var page *admin.Regions
		if err := c.withAPI(ctx, func(ctx context.Context, api *admin.Client) (err error) {
			page, _, err = api.Regions(ctx, from, pageSize)
			return err
		}); err != nil {
			return spans, fmt.Errorf("list the regions: %w", err)
		}
		before := len(spans)
		for _, r := range page.Regions {
			spans[len(spans)-1].Estimate += sizeOf(r)
			from, _ = hex.DecodeString(r.EndKey) // a malformed bound ends the list
			next, isKey := c.key(from)
			switch {
			case len(from) == 0 || isKey && !within(next, nil, end):
				return spans, nil
			case isKey && !within(spans[len(spans)-1].From, next, nil):
				spans = append(spans, span{From: next})
			}
		}
		if len(spans) == before {
			return spans, nil
		}
	}
}

// bound returns a key in the form of the bounds of regions.
func (c *connection) bound(key []byte) []byte {
	if c.Transactional && len(key) > 0 {
		return mvcc.EncodeKey(key)
	}
	return key
}

// key reverses bound.
func (c *connection) key(bound []byte) (key []byte, ok bool) {
	if c.Transactional {
		return mvcc.DecodeKey(bound)
	}
	return bound, true
}

func sizeOf(r *admin.Region) uint64 {
	if r.ApproximateBytes != nil {
		return *r.ApproximateBytes + 1
	}
	return r.ApproximateSize<<20 + 1
}
