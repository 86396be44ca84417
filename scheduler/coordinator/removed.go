package coordinator

import (
	"context"
	"slices"

	"github.com/flotillakv/flotilla/internal/hosts"
	"github.com/flotillakv/flotilla/scheduler/settings"
)

// tidyRemoved ends the evictions and grants of removed stores, and drops their records if
// flotilla host remove has left that to the scheduler.
func (c *Coordinator) tidyRemoved(ctx context.Context) error {
	forget := false
	for _, s := range c.o.Cluster.Stores() {
		if !s.Removed() {
			continue
		}
		forget = forget || s.Label(hosts.RemovedLabel) != ""

		for _, name := range []string{settings.EvictLeader, settings.GrantLeader} {
			if !slices.Contains(c.Settings().Schedulers[name].Stores, s.Meta.Id) {
				continue
			}
			err := c.Change(ctx, func(changes *settings.Changes) error { return changes.Remove(name, s.Meta.Id) })
			if err != nil {
				return err
			}
		}
	}

	if !forget {
		return nil
	}
	_, _, err := c.o.Cluster.ForgetRemoved(ctx)
	return err
}
