package cluster

import (
	"fmt"
	"slices"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/internal/pb/extpb"
)

// RegionHeartbeat records a leader's report of its region. A rejected report changes nothing.
func (c *Cluster) RegionHeartbeat(req *pdpb.RegionHeartbeatRequest) error {
	if err := checkReport(req); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.bootstrapped {
		return ErrNotBootstrapped
	}
	if err := c.checkStores(req.Region); err != nil {
		return err
	}
	if id := req.Leader.StoreId; c.forgotten[id] || c.stores.get(id).Removed() {
		return &StoreRemoved{Store: id}
	}
	r := reported(req, c.o.Env.Now())
	r.noteUnconfirmed(c.regions.get(r.ID()))
	_, err := c.put(r)
	return err
}

// checkStores requires the stores of a region's peers to be registered. A recovered cluster
// instead adds an unknown store, which may never return, as silent since now. REQUIRES: c.mu.
func (c *Cluster) checkStores(r *metapb.Region) error {
	for _, p := range r.Peers {
		switch {
		case c.stores.get(p.StoreId) != nil, c.forgotten[p.StoreId]:
		case c.recovered && c.o.Issued(p.StoreId):
			c.putStore(&Store{Seen: c.o.Env.Now(), Meta: &metapb.Store{
				Id: p.StoreId, Version: DefaultVersion, NodeState: metapb.NodeState_Serving,
			}})
		default:
			return &BadRegion{Region: r.Id, Why: fmt.Sprintf("peer %d is on store %d, which is not registered", p.Id, p.StoreId)}
		}
	}
	return nil
}

// LearnStores adds the stores that a recovery's report names to a recovered cluster, and reports
// whether any was new. If the regions have lost their majority, no leader can report these stores,
// and nobody could declare them lost.
func (c *Cluster) LearnStores(report *pdpb.StoreReport) bool {
	if len(report.GetPeerReports()) == 0 || c.KnowsAllStores() {
		return false
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	before := len(c.stores)
	for _, replica := range report.PeerReports {
		if r := replica.GetRegionState().GetRegion(); checkDescriptor(r) == nil {
			_ = c.checkStores(r) // a store with an impossible id stays unknown
		}
	}
	return len(c.stores) > before
}

// put adds a region to the model, queues it for saving and returns the outdated regions
// that it replaced. REQUIRES: c.mu.
func (c *Cluster) put(r *Region) (gone []*Region, err error) {
	old := c.regions.get(r.ID())
	r.inherit(old)
	if gone, err = c.regions.put(r); err != nil {
		return nil, err
	}
	changed := old == nil || !sameDescriptor(old.Meta, r.Meta)
	if changed {
		c.saver.save(r.Meta)
	}
	c.noteSplit(old, r)
	for _, g := range gone {
		c.noteSplit(g, r)
		c.saver.forget(g.ID())
		c.o.Observer.region(g.ID(), nil)
	}
	if changed || !sameRoles(old, r) {
		c.o.Observer.region(r.ID(), r)
	}
	return gone, nil
}

// Forget drops regions until a leader reports them again. Recovery uses it when the
// replicas with the recorded state are lost, so that every future report would look stale.
func (c *Cluster) Forget(ids []uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range ids {
		if r := c.regions.get(id); r != nil {
			c.regions.remove(r)
			c.saver.forget(id)
			c.o.Observer.region(id, nil)
		}
	}
}

// checkReport rejects a report that no leader could have sent.
func checkReport(req *pdpb.RegionHeartbeatRequest) error {
	if err := checkDescriptor(req.GetRegion()); err != nil {
		return err
	}
	bad := func(why string) error { return &BadRegion{Region: req.Region.Id, Why: why} }
	own := func(p *metapb.Peer) bool { return peer(req.Region, p) != nil }
	if req.Leader == nil || !own(req.Leader) {
		return bad("the leader is not one of its peers")
	}
	for _, d := range req.DownPeers {
		if !own(d.GetPeer()) {
			return bad("a down peer is not one of its peers")
		}
	}
	for _, p := range req.PendingPeers {
		if !own(p) {
			return bad("a pending peer is not one of its peers")
		}
	}
	return nil
}

// StoreHeartbeat records a store's statistics.
func (c *Cluster) StoreHeartbeat(stats *pdpb.StoreStats) (*Store, error) {
	if stats.GetStoreId() == 0 {
		return nil, &BadStore{Why: "heartbeat without statistics or store id"}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.stores.get(stats.StoreId)
	switch {
	case !c.bootstrapped:
		return nil, ErrNotBootstrapped
	case c.forgotten[stats.StoreId]:
		return nil, &StoreRemoved{Store: stats.StoreId}
	case s == nil || !s.Registered(): // it must register, even if region reports have named it
		return nil, &StoreNotFound{Store: stats.StoreId}
	case s.Removed():
		return nil, &StoreRemoved{Store: stats.StoreId}
	}
	if err := c.checkRelease(s.Meta); err != nil { // it was cut off while the level rose to the floor
		return nil, err
	}

	now := c.o.Env.Now()
	meta := *s.Meta
	meta.LastHeartbeat = now.UnixNano()
	raisePosition(&meta, extpb.StoreStats(stats).Position())
	s = &Store{
		Meta: &meta, Stats: stats, Seen: now, Damaged: c.damaged(s, stats), written: s.written,
		Silent: s.silentAfterHeartbeat(now), FailsProbes: s.FailsProbes,
	}
	s.reported, s.hasReported = c.regions.byStore.tally(meta.Id), true
	s.Led = s.reported.Leaders
	c.recordReach(s)
	c.putStore(s)
	return s, nil
}

// damaged returns the ids of a store's damaged peers. The store reports only region ids, and a
// peer that replaces a damaged one on the same store must not inherit the mark. The new peer is
// recognized by being pending: it has no data until the old one is destroyed. REQUIRES: c.mu.
func (c *Cluster) damaged(was *Store, stats *pdpb.StoreStats) (ids []uint64) {
	forgotten := false // a region that Forget has dropped keeps its damaged peers
	for _, id := range stats.DamagedRegionsId {
		r := c.regions.get(id)
		if r == nil {
			forgotten = true
			continue
		}
		p := r.Peer(stats.StoreId)
		if p == nil || r.Pending(p) && slices.Contains(was.Stats.GetDamagedRegionsId(), id) && !slices.Contains(was.Damaged, p.Id) {
			continue
		}
		ids = append(ids, p.Id)
	}
	if forgotten {
		ids = append(ids, was.Damaged...)
		slices.Sort(ids)
		ids = slices.Compact(ids)
	}
	return ids
}
