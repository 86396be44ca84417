package server

import (
	"sync"
	"time"

	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/health"
)

// A health report is cached for restFactor times as long as it took to compute, so scanning the
// regions takes at most a fiftieth of a processor. maxShown caps that time, because a report
// also takes long when the machine was paused.
const (
	restFactor = 50
	maxShown   = 10 * time.Second
)

// healthCache computes the cluster's health on demand, during one term.
type judge struct {
	cluster *cluster.Cluster
	began   time.Time // after the cluster was loaded
	now     func() time.Time

	mu     sync.Mutex // one computation at a time
	latest *health.Report
	until  time.Time // when latest is too old to show
}

func (j *judge) report() *health.Report {
	j.mu.Lock()
	defer j.mu.Unlock()
	if v := j.cluster.View(); j.latest == nil || !v.Now.Before(j.until) {
		j.latest = health.Judge(health.State{
			Now: v.Now, Began: j.began, Bootstrapped: j.cluster.Bootstrapped(), Replicas: v.Replicas,
			Stores: v.Stores, Regions: j.cluster.Regions(),
		})
		now := j.now()
		j.until = now.Add(min(restFactor*now.Sub(v.Now), maxShown))
	}
	return j.latest
}

// Health returns the health of the cluster, nil if this member does not lead.
func (s *Server) Health() *health.Report {
	if t := s.term.Load(); t != nil && t.valid() {
		return t.judge.report()
	}
	return nil
}
