package data

import (
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// expiryMargin is how early a key may be gone, because the clocks of the stores differ from ours.
const expiryMargin = time.Minute

// recheck looks for the keys that the earlier runs of an import have written. A run that skipped
// them after they were removed would report rows that the cluster lacks. Values are not compared,
// because the interrupted round may have replaced them.
type recheck struct {
	cluster bulk.Cluster

	// missing holds the absent keys, until a later row explains the absence by its expiry time.
	// Above roundBytes, the check no longer waits for such rows.
	missing      map[string]bool
	missingBytes int
}

func newRecheck(cluster bulk.Cluster) *recheck {
	return &recheck{cluster: cluster, missing: make(map[string]bool)}
}

// add looks for the keys of the next round.
func (c *recheck) add(ctx context.Context, r *round) error {
	r.sort()
	for rows := range slices.Chunk(r.rows, bulk.BatchRows) {
		if c.missingBytes > roundBytes {
			break
		}
		values, err := c.get(ctx, rows)
		if ctx.Err() != nil {
			return outOfTime()
		}
		if err != nil {
			return err
		}

		expired := time.Now().Add(expiryMargin)
		for i, row := range rows {
			c.setMissing(string(row.Key), values[i] == nil && !row.ExpiredBy(expired))
		}
	}
	return nil
}

func (c *recheck) setMissing(key string, missing bool) {
	switch {
	case missing == c.missing[key]:
	case missing:
		c.missing[key] = true
		c.missingBytes += len(key)
	default:
		delete(c.missing, key)
		c.missingBytes -= len(key)
	}
}

// get returns the present values of the rows' keys, nil for an absent one.
func (c *recheck) get(ctx context.Context, rows []bulk.Row) (values [][]byte, err error) {
	keys := make([][]byte, len(rows))
	for i, row := range rows {
		keys[i] = row.Key
	}
	err = bulk.Retry(ctx, func() error {
		if !c.cluster.Transactional {
			values, err = c.cluster.KV.BatchGet(ctx, keys)
			return err
		}
		return c.cluster.KV.View(ctx, func(tx *client.Tx) error {
			values, err = tx.BatchGet(ctx, keys)
			return err
		})
	})
	return values, err
}

// finish adds the last round, and returns an error if a key is missing.
func (c *recheck) finish(ctx context.Context, last *round) error {
	if err := c.add(ctx, last); err != nil || len(c.missing) == 0 {
		return err
	}
	return cannotContinue("a key that it wrote is gone")
}
