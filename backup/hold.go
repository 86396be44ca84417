package backup

import (
	"context"
	"slices"

	"github.com/flotillakv/flotilla/backup/internal/bucket"
	"github.com/flotillakv/flotilla/backup/internal/problem"
	"github.com/flotillakv/flotilla/backup/internal/remote"
	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// fullHoldName returns the name of a full backup's hold. A chain uses it again for its second hold.
func fullHoldName(id string) string { return plan{Random: id[len(idTime)+1:]}.holdName() }

// holdNames returns the names that the holds of a chain can have.
func holdNames(id string) []string {
	return []string{fullHoldName(id), extpb.HoldName(id, false), extpb.HoldName(id, true)}
}

// heldAt returns the latest time of a chain's holds, or 0.
func heldAt(holds map[string]uint64, id string) (at uint64) {
	for _, name := range holdNames(id) {
		at = max(at, holds[name])
	}
	return at
}

// heldEnd returns the time of a chain's own hold, which is the end of a durable layer, or 0.
func heldEnd(holds map[string]uint64, id string) uint64 {
	return max(holds[extpb.HoldName(id, false)], holds[extpb.HoldName(id, true)])
}

// releaseChains ends the holds of those chains that are selected by their manifest, or by the reason
// why it cannot be read. It returns the ids of the chains that had one.
func releaseChains(ctx context.Context, c *remote.Connection, b bucket.Bucket, ids []string, selected func(id string, m *manifest, fault error) bool) (released []string, _ error) {
	held, err := c.Holds(ctx)
	if err != nil {
		return nil, err
	}
	for _, id := range slices.DeleteFunc(ids, func(id string) bool { return heldAt(held, id) == 0 }) {
		m, err := folder{b, id}.manifest(ctx)
		if err != nil && !isUnusable(err) {
			return released, err
		}
		mayStillRun := m == nil && heldEnd(held, id) == 0
		if mayStillRun || !selected(id, m, err) {
			continue
		}
		if err := releaseChain(ctx, c, id); err != nil {
			return released, err
		}
		released = append(released, id)
	}
	return released, nil
}

func releaseChain(ctx context.Context, c *remote.Connection, id string) error {
	for _, name := range holdNames(id) {
		if _, err := c.Scheduler.UpdateServiceSafePoint(ctx, name, 0, 0); err != nil {
			return err
		}
	}
	return nil
}

// ReleaseOptions configure Release.
type ReleaseOptions struct {
	// ID selects one chain, whose files need not exist any more. If it is empty, all at the URL are released.
	ID string
}

// Release ends the holds that a cluster has for the chains at a URL, and returns the ids of those
// that had one. The chains stay restorable, and the next run begins a new one. So does a job that
// is running. With an ID, the URL may be empty.
func Release(ctx context.Context, cluster Cluster, url string, o ReleaseOptions) (ids []string, err error) {
	if url == "" && o.ID != "" {
		return releaseByID(ctx, cluster, o.ID)
	}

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
	return releaseChains(ctx, c, b, ids, func(string, *manifest, error) bool { return true })
}

// releaseByID reads no files, because those of a retired job may be out of reach.
func releaseByID(ctx context.Context, cluster Cluster, id string) ([]string, error) {
	if !idForm.MatchString(id) {
		return nil, problem.Invalid("flotilla gc show", "the id of a chain looks like 20260131T020000.123Z-9f3c2a1b")
	}
	c, err := cluster.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()

	held, err := c.Holds(ctx)
	if err != nil || heldEnd(held, id) == 0 {
		return nil, err
	}
	if err := releaseChain(ctx, c, id); err != nil {
		return nil, err
	}
	return []string{id}, nil
}
