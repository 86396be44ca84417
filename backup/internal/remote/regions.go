package remote

import (
	"context"
	"encoding/hex"
	"fmt"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// Regions returns a span for each region that overlaps a prefix, and at least one.
func (c *Connection) Regions(ctx context.Context, prefix []byte) ([]area.Span, error) {
	const pageSize = 1000
	spans, end := []area.Span{{From: prefix}}, base.PrefixEnd(prefix)
	for from := c.bound(prefix); ; {
		var page *admin.Regions
		if err := c.WithAPI(ctx, func(ctx context.Context, api *admin.Client) (err error) {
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
			case len(from) == 0 || isKey && !area.Within(next, nil, end):
				return spans, nil
			case isKey && !area.Within(spans[len(spans)-1].From, next, nil):
				spans = append(spans, area.Span{From: next})
			}
		}
		if len(spans) == before {
			return spans, nil
		}
	}
}

// bound returns a key in the form of the bounds of regions.
func (c *Connection) bound(key []byte) []byte {
	if c.Transactional && len(key) > 0 {
		return mvcc.EncodeKey(key)
	}
	return key
}

// key reverses bound.
func (c *Connection) key(bound []byte) (key []byte, ok bool) {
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
