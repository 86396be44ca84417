package server

import (
	"sync"
	"time"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/gc"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// A health report is cached for cacheFactor times as long as it took to compute, so scanning the
// regions takes at most a fiftieth of a processor. maxCacheAge caps that time, because a report
// also takes long when the machine was paused.
const (
	cacheFactor = 50
	maxCacheAge = 10 * time.Second
)

// healthCache computes the cluster's health on demand, during one term.
type healthCache struct {
	cluster *cluster.Cluster
	rounds  func() gc.Progress
	began   time.Time // after the cluster was loaded
	now     func() time.Time

	mu     sync.Mutex // one computation at a time
	latest *health.Report
	until  time.Time // when latest is too old to show
}

func (c *healthCache) report() *health.Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	if v := c.cluster.View(); c.latest == nil || !v.Now.Before(c.until) {
		c.latest = health.Judge(health.State{
			Now: v.Now, Began: c.began, Bootstrapped: c.cluster.Bootstrapped(), Replicas: v.Replicas,
			Stores: v.Stores, Regions: c.cluster.Regions(), GCFailure: c.rounds().Failure,
		})
		now := c.now()
		c.until = now.Add(min(cacheFactor*now.Sub(v.Now), maxCacheAge))
	}
	return c.latest
}

// Health returns the health of the cluster, nil if this member does not lead.
func (s *Server) Health() *health.Report {
	if t := s.term.Load(); t != nil && t.valid() {
		return t.health.report()
	}
	return nil
}
