package testcluster

import (
	"context"
	"errors"

	"github.com/flotillakv/flotilla/kv/client"
)

// RunGC runs a round of garbage collection without waiting for its interval, and returns the time
// up to which the stores may now delete old versions. They do that in the background. The cluster
// must hold transactions, and every region needs a leader that the scheduler reaches.
func (c *Cluster) RunGC() client.Timestamp {
	c.t.Helper()
	var point uint64
	c.control("RunGC", func(ctx context.Context) (err error) {
		s := c.cluster.Scheduler()
		if s == nil {
			return errors.New("the scheduler does not run")
		}
		point, err = s.RunGC(ctx)
		return err
	})
	return client.Timestamp(point)
}
