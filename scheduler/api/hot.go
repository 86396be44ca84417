package api

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"

	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/scheduler/admin"
	"github.com/flotillakv/flotilla/scheduler/cluster"
	"github.com/flotillakv/flotilla/scheduler/coordinator"
	"github.com/flotillakv/flotilla/scheduler/load"
)

// traffic names the measures of reads or of writes.
type traffic struct{ bytes, keys, queries load.Dim }

var (
	reads  = traffic{load.ReadBytes, load.ReadKeys, load.ReadQueries}
	writes = traffic{load.WriteBytes, load.WriteKeys, load.WriteQueries}
)

// hotRegions returns a route that lists the busy regions of all stores, or of each ?store_id=.
func (h *handler) hotRegions(of traffic) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		h.withBoth(w, func(c *cluster.Cluster, coord *coordinator.Coordinator) (any, error) {
			v, loads := c.View(), coord.Loads()
			stores := storeIDs(v)
			if texts := r.URL.Query()["store_id"]; len(texts) > 0 {
				stores = nil
				for _, text := range texts {
					id, err := strconv.ParseUint(text, 10, 64)
					if err != nil {
						return nil, badRequest("%q is not an id", text)
					}
					if err := checkStore(v, id); err != nil {
						return nil, err
					}
					stores = append(stores, id)
				}
			}
			shown := admin.HotRegions{AsPeer: map[uint64]*admin.HotStore{}, AsLeader: map[uint64]*admin.HotStore{}}
			for _, id := range stores {
				peers := of.hotPeers(v, loads, id)
				leaders := slices.DeleteFunc(slices.Clone(peers), func(p admin.HotPeer) bool { return !p.IsLeader })
				shown.AsPeer[id], shown.AsLeader[id] = of.hotStore(loads.Store(id), peers), of.hotStore(loads.Store(id), leaders)
			}
			return shown, nil
		})
	}
}

// hotPeers returns the replicas on a store that bear this traffic for a busy region.
func (t traffic) hotPeers(v *cluster.View, loads *load.Loads, store uint64) []admin.HotPeer {
	peers := []admin.HotPeer{}
	for _, busy := range loads.On(store) {
		r := v.Region(busy.ID)
		if r == nil || r.Peer(store) == nil {
			continue // it is still being moved here
		}
		leads := r.Leader.GetStoreId() == store
		rates := busy.Rates.Borne(leads)
		p := admin.HotPeer{
			RegionID: busy.ID, StoreID: store, Stores: r.Placement().Stores, IsLeader: leads, IsLearner: r.Peer(store).Role == metapb.PeerRole_Learner,
			Degree: 1, Bytes: rates[t.bytes], Keys: rates[t.keys], Queries: rates[t.queries],
		}
		if busy.Steady {
			p.Degree = 3
		}
		if p.Bytes+p.Keys+p.Queries > 0 {
			peers = append(peers, p)
		}
	}
	slices.SortFunc(peers, func(a, b admin.HotPeer) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return peers
}

func (t traffic) hotStore(all load.Rates, peers []admin.HotPeer) *admin.HotStore {
	s := &admin.HotStore{StoreBytes: all[t.bytes], StoreKeys: all[t.keys], StoreQueries: all[t.queries], Count: len(peers), Regions: peers}
	for _, p := range peers {
		s.Bytes, s.Keys, s.Queries = s.Bytes+p.Bytes, s.Keys+p.Keys, s.Queries+p.Queries
	}
	return s
}

// storeLoads shows the traffic of each store.
func (h *handler) storeLoads(w http.ResponseWriter, _ *http.Request) {
	h.withBoth(w, func(c *cluster.Cluster, coord *coordinator.Coordinator) (any, error) {
		stores, loads := storeIDs(c.View()), coord.Loads()
		of := func(d load.Dim) map[uint64]float64 {
			rates := make(map[uint64]float64)
			for _, id := range stores {
				rates[id] = loads.Store(id)[d]
			}
			return rates
		}
		return admin.StoreLoads{
			BytesWritten: of(writes.bytes), KeysWritten: of(writes.keys), Writes: of(writes.queries),
			BytesRead: of(reads.bytes), KeysRead: of(reads.keys), Reads: of(reads.queries),
		}, nil
	})
}
