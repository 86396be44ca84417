package api

import (
	"bytes"
	"maps"
	"net/http"
	"slices"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/operator"
)

// regionStats sums up the regions from ?start_key= to ?end_key=. With ?count it only counts them.
func (h *handler) regionStats(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		keys, err := queryKeys(r, "start_key", "end_key")
		if err != nil {
			return nil, err
		}
		if engine := r.URL.Query().Get("engine"); engine != "" && engine != "tikv" {
			return nil, badRequest("engine %q is not tikv", engine)
		}
		regions := h.scan(r, c, keys[0], keys[1], 0)
		if r.URL.Query().Has("count") {
			return admin.RegionStats{Count: len(regions)}, nil
		}
		return sumUp(regions), nil
	})
}

func sumUp(regions []*cluster.Region) admin.RegionStats {
	type byStore = map[uint64]uint64
	s := admin.RegionStats{
		Count: len(regions), Engine: map[uint64]string{},
		LeaderCount: byStore{}, LeaderSize: byStore{}, LeaderKeys: byStore{}, PeerCount: byStore{}, PeerSize: byStore{}, PeerKeys: byStore{},
	}
	for _, r := range regions {
		size, keys := mib(r.ApproximateSize), keysIn(r)
		s.Size, s.Keys = s.Size+size, s.Keys+keys
		if isEmpty(r) {
			s.EmptyCount++
		}
		if l := r.Leader; l != nil {
			s.LeaderCount[l.StoreId]++
			s.LeaderSize[l.StoreId] += size
			s.LeaderKeys[l.StoreId] += keys
		}
		for _, p := range r.Meta.Peers {
			s.PeerCount[p.StoreId]++
			s.PeerSize[p.StoreId] += size
			s.PeerKeys[p.StoreId] += keys
			s.Engine[p.StoreId] = "tikv"
		}
	}
	return s
}

// histogram returns a route that counts regions by a measure, in classes of the width ?bound=.
func (h *handler) histogram(measure func(*cluster.Region) uint64, defaultBound int) http.HandlerFunc {
	type class struct {
		Start uint64 `json:"start"`
		End   uint64 `json:"end"`
		Count uint64 `json:"count"`
	}
	return func(w http.ResponseWriter, r *http.Request) {
		h.withCluster(w, func(c *cluster.Cluster) (any, error) {
			bound, err := queryNumber(r, "bound", defaultBound)
			if err != nil || bound < 1 {
				return nil, badRequest("bound is not a positive number")
			}
			width, counts := uint64(bound), make(map[uint64]uint64)
			for _, x := range c.View().Scan(nil, nil, 0) {
				counts[measure(x)/width*width]++
			}
			shown := []class{}
			for _, start := range slices.Sorted(maps.Keys(counts)) {
				shown = append(shown, class{start, start + width - 1, counts[start]})
			}
			return shown, nil
		})
	}
}

// rangeHoles lists the key ranges for which no region is known.
func (h *handler) rangeHoles(w http.ResponseWriter, r *http.Request) {
	h.withCluster(w, func(c *cluster.Cluster) (any, error) {
		holes, all := [][2]string{}, c.View().Scan(nil, nil, 0)
		add := func(start, end []byte) {
			from, to := showBounds(h.mask(r), start, end)
			holes = append(holes, [2]string{from, to})
		}

		var end []byte
		for _, x := range all {
			if !bytes.Equal(end, x.Meta.StartKey) {
				add(end, x.Meta.StartKey)
			}
			end = x.Meta.EndKey
		}
		if len(end) > 0 || len(all) == 0 {
			add(end, nil)
		}
		return holes, nil
	})
}

// replicated reports whether the regions from ?startKey=<hex> to ?endKey=<hex> have exactly their
// voters: REPLICATED, INPROGRESS while all others have an operator, or PENDING.
func (h *handler) replicated(w http.ResponseWriter, r *http.Request) {
	h.withBoth(w, func(c *cluster.Cluster, coord *coordinator.Coordinator) (any, error) {
		keys, err := hexKeys(r.URL.Query().Get("startKey"), r.URL.Query().Get("endKey"))
		if err != nil {
			return nil, err
		}
		state, replicas := "REPLICATED", c.View().Replicas
		for _, x := range h.scan(r, c, keys[0], keys[1], 0) {
			if goal := operator.GoalOf(x); len(goal.Voters) == replicas && len(goal.Learners) == 0 {
				continue
			}
			if o, err := coord.Find(x.ID()); err != nil || o.Status != operator.Running {
				return "PENDING", nil
			}
			state = "INPROGRESS"
		}
		return state, nil
	})
}
