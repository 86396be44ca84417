package placement

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/errcode"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// NotFit means that a store cannot take a replica.
type NotFit struct {
	Store uint64
	Why   string
	Full  bool // the store has no space for the replica
}

func (e *NotFit) Error() string { return fmt.Sprintf("store %d %s", e.Store, e.Why) }

// Code returns "failed_precondition".
func (e *NotFit) Code() string { return errcode.FailedPrecondition }

// A store must keep fullPercent of its disk free, but no more than its data and spareBytes. The space is
// for compactions, which cannot rewrite more than there is. On a large disk that other programs have
// nearly filled, a small cluster could otherwise never repair or move a replica.
const (
	fullPercent = 5
	spareBytes  = 1 << 30
)

// Fit returns an error if a store cannot take a replica of a region.
func (f *Forecast) Fit(r *cluster.Region, store uint64) error {
	not := func(format string, args ...any) error {
		return &NotFit{Store: store, Why: fmt.Sprintf(format, args...)}
	}
	s := f.of(store)
	switch why := s.unavailable; {
	case s.Store == nil:
		return &cluster.StoreNotFound{Store: store}
	case r.Peer(store) != nil:
		return not("holds a replica of region %d already", r.ID())
	case why != "":
		return &NotFit{Store: store, Why: why}
	case slices.Contains(s.Stats.DamagedRegionsId, r.ID()):
		return not("has a quarantined replica of region %d", r.ID())
	case f.links.Separate(store, r.Leader.GetStoreId()):
		return not("is cut off from the leader of region %d", r.ID())
	case full(s, r):
		return &NotFit{Store: store, Full: true, Why: fmt.Sprintf("is full: %d of %d bytes are free", s.Stats.Available, s.Stats.Capacity)}
	}
	return nil
}

// full reports whether a store lacks space for the replica, those on their way, and a reserve. As in
// PD, a store that reports no capacity is full.
func full(s *forecastStore, r *cluster.Region) bool {
	return Usable(s.Store) < uint64(max(0, s.change.Bytes))+r.ApproximateSize || Usable(s.Store) == 0 || s.Stats.Capacity == 0
}

// Usable returns how many more bytes a store may receive, by its last heartbeat.
func Usable(s *cluster.Store) uint64 {
	above := func(reserve uint64) uint64 { return s.Stats.GetAvailable() - min(s.Stats.GetAvailable(), reserve) }
	byDisk, byData := above(s.Stats.GetCapacity()/100*fullPercent), above(s.Stats.GetUsedSize()+spareBytes)
	return max(byDisk, byData/2) // each byte that arrives also adds to the second reserve
}

// FitToLead returns an error if a store cannot take over the leadership of a region. A store
// without a replica is judged as if it had received one.
func (f *Forecast) FitToLead(r *cluster.Region, store uint64) error {
	why := f.CannotLead(store)
	switch p := r.Peer(store); {
	case why != "":
	case f.links.Separate(store, r.Leader.GetStoreId()):
		why = "is cut off from the leader"
	case f.MissedReplicas(r, store) > f.MissedReplicas(r, r.Leader.GetStoreId()):
		why = "reaches fewer replicas than the leader"
	case p == nil:
	case p.Role != metapb.PeerRole_Voter:
		why = "has a replica that does not vote"
	case f.Damaged(p):
		why = "has a quarantined replica"
	case r.DownFor(p) > 0 || r.Pending(p):
		why = "has a replica that is behind"
	}
	if why == "" {
		return nil
	}
	return &NotFit{Store: store, Why: why}
}

// MissedReplicas counts the replicas of a region from which broken links separate a store.
func (f *Forecast) MissedReplicas(r *cluster.Region, store uint64) int {
	return f.links.Missed(r, store)
}

// BlocksMerge reports whether a region should not be led from a store, because a neighbour on the same
// stores has a quarantined replica there. If that neighbour is closed for a merge into the region, it
// can be neither served nor repaired until a sound replica offers it to the region's leader.
func (f *Forecast) BlocksMerge(r *cluster.Region, store uint64) bool {
	if s := f.Store(store); s == nil || len(s.Damaged) == 0 {
		return false
	}
	return slices.ContainsFunc(f.Neighbours(r), func(n *cluster.Region) bool {
		return f.Damaged(n.Peer(store)) && !slices.ContainsFunc(n.Meta.Peers, func(p *metapb.Peer) bool { return r.Peer(p.StoreId) == nil })
	})
}

// CannotLead returns why a store should get no leaders, or "" if it may.
func (f *Forecast) CannotLead(store uint64) string {
	switch s := f.of(store); {
	case s.unavailable != "":
		return s.unavailable
	case s.weakness != 0:
		return s.weakness.String()
	case f.Settings.Evicts(store):
		return "has its leaders evicted"
	}
	return ""
}

// Unavailable returns why a store should get neither replicas nor leaders, or "" if it may.
func (f *Forecast) Unavailable(s *cluster.Store) string {
	if s == nil {
		return f.unavailable(nil)
	}
	return f.of(s.Meta.Id).unavailable
}

func (f *Forecast) unavailable(s *cluster.Store) string {
	switch {
	case s == nil:
		return "is not known"
	case s.Health(f.Now) != cluster.Up:
		return "is " + string(s.Health(f.Now))
	case !s.Answers(f.Now):
		return "does not answer"
	case f.Lost(s):
		return "has been silent for schedule.max-store-down-time"
	case s.Leaving():
		return "is being removed"
	case s.Staged():
		return "is staged, and waits for a plan"
	case s.Stats == nil:
		return "has not sent a heartbeat yet"
	case s.Stats.IsBusy:
		return "is busy"
	case s.Stats.IsStopping:
		return "is stopping"
	}
	return ""
}

// Lost reports whether a store has been silent for so long that its replicas are replaced.
func (f *Forecast) Lost(s *cluster.Store) bool {
	return f.Now.Sub(s.Seen) >= f.Settings.Schedule.MaxStoreDownTime.Std()
}
