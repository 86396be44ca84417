package bulk

import (
	"context"

	"github.com/flotillakv/flotilla/kv/client"
)

// HasDeadlines reports whether a transactional key in [from, to) has a deadline as of at. It reads
// the keys up to the first such one.
func (c Cluster) HasDeadlines(ctx context.Context, at client.Timestamp, from, to []byte, l *Limiter) (bool, error) {
	for row, err := range c.rows(ctx, at, client.Scan{From: from, To: to, KeyOnly: true}) {
		if err == nil {
			err = l.Wait(ctx, row.Size())
		}
		if err != nil || row.Deadline != 0 {
			return err == nil, err
		}
	}
	return false, nil
}
