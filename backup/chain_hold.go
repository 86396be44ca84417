package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
	"github.com/flotillakv/flotilla/kv/bulk"
	"github.com/flotillakv/flotilla/kv/client"
)

// A chain must not continue in a cluster that has gone back to older disks, because a restore would
// mix two histories. The holds reveal that, since they go back with the disks.
//
// Before a layer is written, the job sets a second hold at the present time, which records how far
// it has read. When the layer is durable, the chain's own hold moves to its end, and the second one
// is released. So whenever the job dies, the later of the two is at or after the end of the chain.
//
// For example, a chain ends at 10, the disks are copied at 15, and the job sets the second hold to
// 21 and writes a layer up to 20. A cluster that starts from the copy has only a hold at 10, and a
// new chain begins. If instead the job is killed before it moves the hold, the next run finds 21
// and continues. Every write of a hold follows a check, because it would erase this evidence.

// holdTimeout limits a write of a hold. One that waited through an outage might reach other disks
// than its check has seen.
const holdTimeout = 5 * time.Second

// brokenChain means that a chain must not be continued. It completes a sentence about the chain.
type brokenChain struct{ id, why string }

// whyPromoted ends a chain whose next layer would have the torn snapshots of a standby.
const whyPromoted = "is from before the cluster was a standby"

func (e *brokenChain) Error() string { return "chain " + e.id + " " + e.why }

func (c *chainWriter) holdName() string { return extpb.HoldName(c.full.ID, c.frequent) }

// checkHolds returns the cluster's holds if they show that it has the history that the job has read.
func (c *chainWriter) checkHolds(ctx context.Context) (map[string]uint64, error) {
	holds, err := c.Holds(ctx)
	if err != nil {
		return nil, err
	}
	switch at := heldAt(holds, c.full.ID); {
	case at >= uint64(max(c.end(), c.recorded)):
		return holds, nil
	case c.layers.Taken(ctx):
		return nil, c.otherWriter()
	case at == 0:
		return nil, &brokenChain{c.full.ID, "has no hold any more"}
	}
	return nil, &brokenChain{c.full.ID, "is ahead of its hold, so the cluster may have been started from older disks"}
}

// recordRead sets the second hold, after the job has read the changes up to some time.
func (c *chainWriter) recordRead(ctx context.Context, read client.Timestamp) error {
	// At an earlier time, the hold could protect an overdue transaction for which the chain waits.
	now, err := c.Now(ctx)
	if err != nil {
		return err
	}
	if _, err := c.setHold(ctx, fullHoldName(c.full.ID), max(now, read)); err != nil {
		return err
	}
	c.recorded = read
	return nil
}

// moveHold sets the chain's hold to its last durable time, and ends those with its other names.
func (c *chainWriter) moveHold(ctx context.Context) error {
	now := time.Now().UTC().Truncate(time.Second)
	holds, err := c.setHold(ctx, c.holdName(), c.end())
	if err != nil {
		return err
	}
	c.held, c.recorded, c.heldUntil = c.end(), c.end(), now.Add(c.options.HoldChainFor)

	for _, name := range holdNames(c.full.ID) {
		if name != c.holdName() && holds[name] != 0 {
			c.Release(ctx, name)
		}
	}
	return nil
}

// setHold checks the holds, sets one, and returns them as they were before.
func (c *chainWriter) setHold(ctx context.Context, name string, at client.Timestamp) (map[string]uint64, error) {
	for attempt := 1; ; attempt++ {
		holds, err := c.checkHolds(ctx)
		if err != nil {
			return nil, err
		}

		brief, cancel := context.WithTimeout(ctx, holdTimeout)
		hold, err := c.HoldAt(brief, name, at, c.options.HoldChainFor)
		timedOut := brief.Err() != nil
		cancel()
		if err == nil {
			hold.Leave()
			return holds, nil
		}
		if !timedOut || attempt == 3 {
			return nil, err
		}
	}
}

// releaseOlder ends the holds of the chains that this one succeeds.
func (c *chainWriter) releaseOlder(ctx context.Context) {
	if err := c.tryReleaseOlder(ctx); err != nil && ctx.Err() == nil {
		c.notef("the hold of an earlier chain may remain until it expires: %v", err)
	}
}

func (c *chainWriter) tryReleaseOlder(ctx context.Context) error {
	previous, err := c.chainMemo().Load()
	if err != nil {
		return err
	}
	ids, err := listIDs(ctx, c.bucket)
	if err != nil {
		return err
	}
	if idForm.MatchString(previous) && !slices.Contains(ids, previous) {
		ids = append(ids, previous)
	}

	_, err = releaseChains(ctx, c.Connection, c.bucket, ids, func(id string, m *manifest, fault error) bool {
		if m == nil { // no job can continue a chain whose manifest is lost
			return id != c.full.ID && (id == previous || isDamage(fault))
		}
		return m.Timestamp < c.full.Timestamp && c.hasKeysOf(m)
	})
	if err != nil {
		return err
	}
	return c.chainMemo().Store(c.full.ID)
}

// chainMemo has the id of the job's last chain, whose files may have vanished since.
func (j *chainJob) chainMemo() bulk.Memo {
	return j.journal.Memo("chain", fmt.Sprint(j.Scheduler.ClusterID()), j.bucket.String(), j.Keyspace, string(j.Prefix))
}
