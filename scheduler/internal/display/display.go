package display

import (
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

// Operator returns the JSON form of an operator.
func Operator(r operator.Record) *admin.Operator {
	x := &admin.Operator{
		RegionID: r.Region, WithID: r.Also, Name: r.Name, Origin: r.Origin.String(), Status: r.Status.String(),
		Steps: []admin.Step{}, Began: r.Began.UTC(), EndReason: r.End, Hitch: r.Hitch, Then: r.Then, By: r.By, Why: r.Why,
	}
	for i, s := range r.Steps {
		x.Steps = append(x.Steps, admin.Step{Step: s, Done: i < r.At})
	}
	if !r.Ended.IsZero() {
		ended := r.Ended.UTC()
		x.Ended = &ended
	}
	return x
}

// Peers returns the JSON form of replicas.
func Peers(ps []*metapb.Peer) (shown []*admin.Peer) {
	for _, p := range ps {
		shown = append(shown, &admin.Peer{
			ID: p.Id, StoreID: p.StoreId, Role: int32(p.Role), RoleName: p.Role.String(), IsLearner: p.Role == metapb.PeerRole_Learner,
		})
	}
	return shown
}

// Operators returns the JSON form of operators. It is never nil.
func Operators(list []operator.Record) []*admin.Operator {
	shown := []*admin.Operator{}
	for _, r := range list {
		shown = append(shown, Operator(r))
	}
	return shown
}

// StoreState returns PD's name for a store's state. A leaving store is Offline as long as it sends
// heartbeats.
func StoreState(v *cluster.View, s *cluster.Store) string {
	switch health := s.Health(v.Now); {
	case health != cluster.Up:
		return string(health)
	case !s.Registered():
		return string(cluster.Disconnected)
	case s.Leaving():
		return "Offline"
	}
	return string(cluster.Up)
}
