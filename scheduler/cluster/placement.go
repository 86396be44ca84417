package cluster

// Placement names the stores of a region's replicas, and the one that leads.
type Placement struct {
	Stores []uint64
	Leader uint64 // 0: unknown
}

// Placement returns where the region is now.
func (r *Region) Placement() Placement {
	p := Placement{Stores: make([]uint64, len(r.Meta.Peers)), Leader: r.Leader.GetStoreId()}
	for i, peer := range r.Meta.Peers {
		p.Stores[i] = peer.StoreId
	}
	return p
}
