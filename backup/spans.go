package backup

import (
	"bytes"
	"context"
	"encoding/hex"
	"fmt"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/internal/bulk"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/scheduler/admin"
)

// span is a range that one goroutine copies. It ends where the next begins, or with its area.
type span struct {
	From     []byte
	Estimate uint64 // of its bytes
	Area     int    `json:",omitempty"`
}

// spans divides the backup's areas into ranges at the bounds of regions.
func (c *creation) spans(ctx context.Context) ([]span, error) {
	prefixes := [][]byte{c.Prefix}
	if c.Keyspace != "" {
		prefixes = nil
		for _, a := range c.areas {
			prefixes = append(prefixes, a.Start)
		}
	}
	var regions []span
	for _, prefix := range prefixes {
		found, err := c.regions(ctx, prefix)
		if err != nil {
			return nil, err
		}
		regions = append(regions, found...)
	}
	return divide(c.areas, regions, 8*c.parallel()), nil
}

// divide returns about n spans of equal size, and at least one for each area. They always cover the
// areas, whatever the scheduler reports.
func divide(all area.List, regions []span, n int) (spans []span) {
	var total uint64
	for _, r := range regions {
		total += r.Estimate
	}
	many := len(regions) > n
	for i, a := range all {
		spans = append(spans, span{From: a.Start, Area: i})
		for ; len(regions) > 0 && area.Within(regions[0].From, nil, a.End); regions = regions[1:] {
			switch r, last := regions[0], &spans[len(spans)-1]; {
			case !a.Contains(r.From):
			case bytes.Equal(r.From, a.Start) || many && last.Estimate*uint64(n) < total:
				last.Estimate += r.Estimate
			default:
				spans = append(spans, span{r.From, r.Estimate, i})
			}
		}
	}
	return spans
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
			case len(from) == 0 || isKey && !area.Within(next, nil, end):
				return spans, nil
			case isKey && !area.Within(spans[len(spans)-1].From, next, nil):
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
