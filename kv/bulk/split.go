package bulk

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/env"
	"github.com/flotillakv/flotilla/kv/mvcc"
	scheduler "github.com/flotillakv/flotilla/scheduler/client"
)

const (
	splitsAtOnce = 256

	// scatterWait limits the wait for the moves of splitsAtOnce empty regions.
	scatterWait = 30 * time.Second
)

// Split makes a region begin at each of the sorted keys, and spreads these regions over the stores.
// That only makes a load faster, because stores also split by size. So it is no error if the
// scheduler rejects a split, or a move takes too long.
func (c Cluster) Split(ctx context.Context, keys [][]byte) error {
	for chunk := range slices.Chunk(keys, splitsAtOnce) {
		bounds := slices.Clone(chunk)
		if c.Transactional {
			for i, key := range bounds {
				bounds[i] = mvcc.EncodeKey(key)
			}
		}
		if err := c.splitAndScatter(ctx, bounds); err != nil && !errors.As(err, new(*scheduler.Refused)) {
			return err
		}
	}
	return nil
}

func (c Cluster) splitAndScatter(ctx context.Context, bounds [][]byte) error {
	var regions []uint64
	for before := -1; before < len(regions) && len(regions) < len(bounds); {
		before = len(regions)
		if err := Retry(ctx, func() (err error) {
			regions, err = c.Scheduler.SplitAndScatter(ctx, bounds)
			return err
		}); err != nil {
			return err
		}
	}
	for deadline := time.Now().Add(scatterWait); len(regions) > 0 && time.Now().Before(deadline); {
		if moving, _ := c.Scheduler.OperatorRuns(ctx, regions[0]); !moving { // without an answer the load just begins
			regions = regions[1:]
		} else if err := env.Real().Sleep(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
	return ctx.Err()
}
