package node

import (
	"context"
	"time"

	"github.com/flotillakv/flotilla/internal/pb/inspectpb"
)

// survey tells the scheduler whether regions can rely on this store while another one is stopped.
func (n *Node) survey(ctx context.Context, contact []uint64) *inspectpb.SurveyResponse {
	// Contacting takes time, so it comes first, and the rest is as recent as possible.
	response := &inspectpb.SurveyResponse{Reached: n.store.Contact(ctx, contact)}

	regions := n.regions().Regions
	response.Replicas = make(map[uint64]*inspectpb.ReplicaResponse, len(regions))
	for i := range regions {
		response.Replicas[regions[i].ID] = replicaState(&regions[i])
	}

	// After a restart, replicas neither vote nor campaign for an election time-out.
	c := &n.config.RaftStore
	election := time.Duration(c.ElectionTicksMax) * c.TickInterval.Std()
	response.Ready = n.Ready() && n.readiness.beganBefore(time.Now().Add(-election))
	return response
}

// beganBefore reports whether the store has served since before t.
func (r *readinessTracker) beganBefore(t time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.began.IsZero() && r.began.Before(t)
}
