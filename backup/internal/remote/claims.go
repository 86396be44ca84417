package remote

import (
	"bytes"
	"context"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/area"
	"github.com/flotillakv/flotilla/internal/pb/claimpb"
	"github.com/flotillakv/flotilla/kv/bulk"
)

// ClaimOn opens a claim on some areas. The caller must close it.
func (c *Connection) ClaimOn(ctx context.Context, id uint64, areas []area.Area) (*bulk.Claim, error) {
	return c.OpenClaim(ctx, c.credentials, id, ClaimRanges(areas))
}

// ClaimRanges returns the ranges of a claim on areas, which may be in any order.
func ClaimRanges(areas []area.Area) (ranges []*claimpb.Range) {
	for _, a := range areas {
		ranges = append(ranges, &claimpb.Range{Start: a.Start, End: a.End, Keyspace: a.ID})
	}
	slices.SortFunc(ranges, func(a, b *claimpb.Range) int { return bytes.Compare(a.Start, b.Start) })
	return ranges
}
