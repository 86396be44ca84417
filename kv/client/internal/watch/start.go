package watch

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"time"

	"github.com/flotillakv/flotilla/internal/base"
	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/kv/client/internal/changes"
)

const (
	bufferBytes = 64 << 20

	// maxAhead is how far in the future a position may be, because it may come from the caller's clock.
	maxAhead = time.Second
)

// Run delivers events until the watch has reached Until, yield returns false, or an error occurs.
func Run(ctx context.Context, c Config, yield Yield) error {
	if err := c.check(); err != nil {
		return err
	}
	c.BufferBytes = cmp.Or(c.BufferBytes, bufferBytes)
	presentContents := c.Contents && c.After == 0 && !c.Raw
	if presentContents {
		if err := c.enable(ctx); err != nil {
			return err
		}
	}
	now, err := c.reach(ctx)
	if err != nil {
		return err
	}
	if presentContents {
		c.After = min(now, cmp.Or(c.Until, math.MaxUint64))
	}
	if c.After != 0 {
		// Stores refuse only what they have collected, so their answer would depend on chance.
		switch safePoint, err := c.Cluster.SafePoint(ctx); {
		case err != nil:
			return err
		case c.After < safePoint:
			return tooOld(" of " + base.Time(safePoint).UTC().Format(time.RFC3339))
		}
	}
	return newLoop(c, now, yield).run(ctx)
}

func (c *Config) check() error {
	invalid := func(text string) error { return errcode.New(errcode.InvalidRequest, "watch: "+text) }
	switch {
	case !changes.Before(c.Start, c.End):
		return invalid("the range has no keys; give an end after its start, or none")
	case c.Raw && (c.After != 0 || c.Until != 0 || c.Transactions):
		return invalid("raw keys have no history and no transactions; leave After, Until and Transactions unset")
	case c.AfterCluster != 0 && c.ClusterID != 0 && c.AfterCluster != c.ClusterID:
		return otherCluster(c.AfterCluster)
	case c.Until != 0 && c.Until < c.After:
		return invalid("the time to end at is before the position; choose a later one")
	}
	return nil
}

// clockTime returns the start of the watch if the caller has taken it from a clock, and otherwise 0.
// Such a time names no cluster, and is the last timestamp of a millisecond. With Contents the caller
// gets keys at that time, which the cluster can lose like any others.
func (c *Config) clockTime() uint64 {
	if c.AfterCluster == 0 && c.After&base.MaxLogical == base.MaxLogical && !c.Contents {
		return c.After
	}
	return 0
}

// enable watches one key until that watch has begun. A cluster records its range deletions only from
// its first watch on, so a watch that resumed at an earlier timestamp would begin with resets.
func (c Config) enable(ctx context.Context) error {
	c.Options = changes.Options{Start: c.Start, End: base.NextKey(c.Start)}
	return Run(ctx, c, func(changes.Event, uint64) bool { return false })
}

// reach returns a new timestamp that is not below the position.
func (c *Config) reach(ctx context.Context) (uint64, error) {
	for {
		now, err := c.Cluster.Now(ctx)
		if err != nil || now >= c.After {
			return now, err
		}
		ahead := base.Time(c.After).Sub(base.Time(now))
		if ahead > maxAhead {
			return 0, fmt.Errorf("watch: %w, %v ahead of the scheduler's clock; choose an earlier one", ErrFuturePosition, ahead)
		}
		if err := c.Env.Sleep(ctx, ahead+10*time.Millisecond); err != nil {
			return 0, err
		}
	}
}
