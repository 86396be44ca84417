package lifecycle

import (
	"bytes"
	"fmt"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/internal/keyspace"
	"github.com/flotillakv/flotilla/proto/kind"
	"github.com/flotillakv/flotilla/scheduler/cluster"
)

// World is the input of a decision.
type World struct {
	Index     *keyspace.Index
	View      *cluster.View
	Now       time.Time
	Confirmed map[uint64]uint64 // the revision that each store enforces
	Sizes     map[uint32]Size
}

// ReservedRanges returns the two ranges of API V2.
func ReservedRanges() []keyspace.Range {
	return []keyspace.Range{keyspace.Raw.Reserved(), keyspace.Txn.Reserved()}
}

// regions returns the regions that overlap the ranges, and whether they leave no gap.
func (w *World) regions(ranges []keyspace.Range) (all []*cluster.Region, covered bool) {
	covered = true
	for _, keys := range ranges {
		at, end := w.Index.Bound(keys.Start), w.Index.Bound(keys.End)
		for _, r := range w.View.Scan(at, end, 0) {
			covered = covered && bytes.Compare(r.Meta.StartKey, at) <= 0
			all, at = append(all, r), r.Meta.EndKey
		}
		covered = covered && (len(at) == 0 || bytes.Compare(at, end) >= 0)
	}
	return all, covered
}

// missingBounds returns the bounds of the ranges at which no region begins.
func (w *World) missingBounds(ranges []keyspace.Range) (missing [][]byte) {
	for _, keys := range ranges {
		for _, bound := range [][]byte{w.Index.Bound(keys.Start), w.Index.Bound(keys.End)} {
			if r := w.View.RegionAt(bound); r == nil || !bytes.Equal(r.Meta.StartKey, bound) {
				missing = append(missing, bound)
			}
		}
	}
	return missing
}

// Which of the stores with replicas in a range must confirm a revision.
const (
	everyStore    = true
	runningStores = false // and a majority of each region
)

const awaitsRegions = "its regions have not reported"

// unconfirmed says which confirmation of a revision is missing for the ranges, or returns "".
func (w *World) unconfirmed(ranges []keyspace.Range, revision uint64, every bool) string {
	regions, covered := w.regions(ranges)
	if !covered {
		return awaitsRegions
	}
	has := func(store uint64) bool { return w.Confirmed[store] >= revision }
	for _, r := range regions {
		for _, p := range r.Meta.Peers {
			switch s := w.View.Store(p.StoreId); {
			case has(p.StoreId), s == nil, s.Removed():
			case s.Registered() && s.Answers(w.View.Now):
				return fmt.Sprintf("store %d has not confirmed the catalog", p.StoreId)
			case every, !majority(r, has):
				return fmt.Sprintf("store %d does not answer, and must be started or removed", p.StoreId)
			}
		}
	}
	return ""
}

// majority reports whether a condition holds for the stores of most voters of a region.
func majority(r *cluster.Region, holds func(store uint64) bool) bool {
	lead := 0
	for _, p := range r.Meta.Peers {
		switch {
		case p.Role == metapb.PeerRole_Learner:
		case holds(p.StoreId):
			lead++
		default:
			lead--
		}
	}
	return lead > 0
}

// CheckReservable returns an error if a reservation would have to wait for a store that is down.
func CheckReservable(v *cluster.View) error {
	w := World{Index: keyspace.NewIndex(&keyspace.Catalog{Kind: kind.Transactional}), View: v}
	regions, _ := w.regions(ReservedRanges())
	for _, r := range regions {
		for _, p := range r.Meta.Peers {
			if s := v.Store(p.StoreId); s != nil && !s.Removed() && s.Health(v.Now) != cluster.Up {
				return refusedf("the first keyspace of API V2 needs store %d, which does not answer: start it or remove it", p.StoreId)
			}
		}
	}
	return nil
}
