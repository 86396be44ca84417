package backup

import (
	"context"
	"slices"
	"time"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/internal/backupreport"
)

// holdNames returns the names that the hold of a chain can have. The first is that of its full backup.
func holdNames(id string) []string {
	return []string{plan{Random: id[len(idTime)+1:]}.holdName(), backupreport.HoldName(id, false), backupreport.HoldName(id, true)}
}

// heldAt returns the latest time of a chain's holds, or 0.
func heldAt(holds map[string]uint64, id string) (at uint64) {
	for _, name := range holdNames(id) {
		at = max(at, holds[name])
	}
	return at
}

// moveHold sets the chain's hold to its last durable time, and ends those with its other names.
func (c *chainWriter) moveHold(ctx context.Context) error {
	own, now := backupreport.HoldName(c.full.ID, c.frequent), time.Now().UTC().Truncate(time.Second)
	hold, err := c.HoldAt(ctx, own, c.end(), c.options.HoldChainFor)
	if err != nil {
		return err
	}
	hold.Leave()
	first := c.heldUntil.IsZero()
	c.heldUntil = now.Add(c.options.HoldChainFor)
	for _, name := range holdNames(c.full.ID) {
		if first && name != own {
			c.Release(ctx, name)
		}
	}
	return nil
}

// releaseOlder ends the holds of the chains that this one succeeds.
func (c *chainWriter) releaseOlder(ctx context.Context) {
	ids, err := listIDs(ctx, c.bucket)
	if err == nil {
		_, err = releaseChains(ctx, c.Connection, c.bucket, ids, func(m *manifest) bool { return m != nil && m.Timestamp < c.full.Timestamp && c.hasKeysOf(m) })
	}
	if err != nil && ctx.Err() == nil {
		c.notef("the hold of an earlier chain may remain until it expires: %v", err)
	}
}

// releaseChains ends the holds of those chains that are selected by their manifest, which is nil if
// it is unreadable. It returns the ids of the chains that had one.
func releaseChains(ctx context.Context, c *remote.Connection, b bucket.Bucket, ids []string, selected func(*manifest) bool) (released []string, _ error) {
	held, err := c.Holds(ctx)
	if err != nil {
		return nil, err
	}
	for _, id := range slices.DeleteFunc(ids, func(id string) bool { return heldAt(held, id) == 0 }) {
		m, err := folder{b, id}.manifest(ctx)
		if err != nil && !isUnusable(err) {
			return released, err
		}
		if m == nil {
			delete(held, holdNames(id)[0]) // it may be a backup that still runs
		}
		if heldAt(held, id) == 0 || !selected(m) {
			continue
		}
		for _, name := range holdNames(id) {
			if _, err := c.Scheduler.UpdateServiceSafePoint(ctx, name, 0, 0); err != nil {
				return released, err
			}
		}
		released = append(released, id)
	}
	return released, nil
}

// ReleaseOptions configure Release.
type ReleaseOptions struct {
	// ID selects one chain, whose files need not exist any more. If it is empty, all at the URL are released.
	ID string
}

// Release ends the holds that a cluster has for the chains at a URL, and returns the ids of those
// that had one. The chains stay restorable, and the next run begins a new one. A job that is
// running sets its hold again.
func Release(ctx context.Context, cluster Cluster, url string, o ReleaseOptions) (ids []string, err error) {
	b, err := bucket.Open(ctx, url)
	if err == nil {
		ids, err = listIDs(ctx, b)
	}
	switch {
	case err != nil:
		return nil, err
	case idForm.MatchString(o.ID):
		ids = []string{o.ID}
	case o.ID != "":
		return nil, problem.Invalid("flotilla backup list with this URL", "the id of a chain looks like 20260131T020000.123Z-9f3c2a1b")
	case len(ids) == 0:
		return nil, noBackups(b)
	}
	c, err := cluster.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return releaseChains(ctx, c, b, ids, func(*manifest) bool { return true })
}
