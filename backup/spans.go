package backup

import (
	"context"

	"github.com/flotillakv/flotilla/backup/internal/area"
)

// spans divides the backup's areas into ranges at the bounds of regions.
func (c *creation) spans(ctx context.Context) ([]area.Span, error) {
	prefixes := [][]byte{c.Prefix}
	if c.Keyspace != "" {
		prefixes = nil
		for _, a := range c.areas {
			prefixes = append(prefixes, a.Start)
		}
	}
	var regions []area.Span
	for _, prefix := range prefixes {
		found, err := c.Regions(ctx, prefix)
		if err != nil {
			return nil, err
		}
		regions = append(regions, found...)
	}
	return area.Divide(c.areas, regions, 8*c.parallel()), nil
}
