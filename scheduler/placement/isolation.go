package placement

import (
	"fmt"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// levelBits is how far the levels of labels are apart in an isolation. Fifteen replicas form 105
// pairs, so no number of pairs in different racks outweighs one pair in different zones.
const levelBits = 7

// Isolation rates how well replicas on these stores are spread over replication.location-labels.
// More is better. Each pair counts by the widest label in which its stores differ.
func (f *Forecast) Isolation(stores []uint64) (sum int64) {
	for i, id := range stores {
		sum += f.Apart(f.Store(id), stores[:i])
	}
	return sum
}

// Apart returns what a replica on s adds to the isolation of replicas on others.
func (f *Forecast) Apart(s *cluster.Store, others []uint64) (sum int64) {
	if len(f.Settings.Replication.LocationLabels) == 0 || s == nil {
		return 0
	}
	own := f.of(s.Meta.Id)
	for _, id := range others {
		sum += distance(own, f.of(id))
	}
	return sum
}

// Farthest returns the most that Apart can return for a number of other replicas.
func (f *Forecast) Farthest(others int) int64 {
	return int64(others) << (levelBits * len(f.Settings.Replication.LocationLabels)) >> levelBits
}

// distance counts a missing label as equal to any other: nothing shows that the stores are apart.
func distance(a, b *forecastStore) int64 {
	for i := range min(len(a.location), len(b.location)) {
		if x, y := a.location[i], b.location[i]; x != y && x != "" && y != "" {
			return 1 << (levelBits * (len(a.location) - 1 - i))
		}
	}
	return 0
}

// Isolated returns an error if replication.isolation-level forbids a replica on a store beside
// replicas on others. A store without the labels gets no replica. One that it already holds excludes
// no other store, so that a missing label does not stop all repairs.
func (f *Forecast) Isolated(store uint64, others []uint64) error {
	replication := &f.Settings.Replication
	if replication.IsolationLevel == "" {
		return nil
	}

	place := f.of(store).place
	if place == "" {
		labels := strings.Join(replication.IsolationLabels(), ", ")
		return &NotFit{Store: store, Why: "lacks a label that replication.isolation-level needs (" + labels + ")"}
	}
	for _, id := range others {
		if id != store && f.of(id).place == place {
			why := fmt.Sprintf("shares %s with store %d, and replication.isolation-level forbids that", place, id)
			return &NotFit{Store: store, Why: why}
		}
	}
	return nil
}

// KeepsIsolated is Isolated for each new voter of a region. Voters that already share a place may
// stay, because two replicas there are safer than one.
func (f *Forecast) KeepsIsolated(r *cluster.Region, voters []uint64) error {
	for _, id := range voters {
		if p := r.Peer(id); p != nil && p.Role != metapb.PeerRole_Learner {
			continue
		}
		if err := f.Isolated(id, voters); err != nil {
			return err
		}
	}
	return nil
}
