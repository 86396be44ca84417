package stores

import (
	"bytes"
	"context"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/pingcap/kvproto/pkg/pdpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// Regions are checked all the time. While nothing is planted they must find nothing,
// whatever happens around them. At the end of some runs one replica gets a row that the
// others do not have: it must be found, quarantined and replaced before the
// cluster is at rest again.

// drawChecks says how often a region is checked, and whether there is damage at the end.
func (o *options) drawChecks(r *rand.Rand) {
	o.config.ConsistencyCheckCycle = 0 // it is for the run to say
	o.checkGap = time.Duration(10+r.IntN(2000)) * time.Millisecond
	o.damaged = o.replicas > 2 && r.IntN(4) > 0
}

// check has some region checked, by the peer that the scheduler takes for its leader, and
// goes on until there is nothing to find.
func (c *cluster) check(r *rand.Rand) {
	gap := c.options.checkGap
	if c.resting {
		gap = min(gap, 100*time.Millisecond) // every region has its turn before patience ends
	}
	c.World.After(time.Duration(r.Int64N(int64(2*gap))), func() {
		regions := c.scheduler.sorted()
		if len(regions) > 0 && (!c.resting || c.planted.Key != nil && c.damageIsGone() != nil) {
			k := regions[r.IntN(len(regions))]
			m := c.Machine(int(k.leader.GetStoreId()))
			m.Do(func() { c.running[m.ID].store.CheckConsistency(k.region.Id) })
		}
		c.check(r)
	})
}

// damage writes a row to one replica, in a family that no client reads.
func (c *cluster) damage(r *rand.Rand) {
	regions := c.scheduler.sorted()
	k := regions[r.IntN(len(regions))]
	peer := k.region.Peers[r.IntN(len(k.region.Peers))]
	c.planted = engine.Op{CF: engine.Write, Key: append(bytes.Clone(k.region.StartKey), 0), Value: []byte("from nowhere")}
	if !region.Contains(k.region, c.planted.Key) {
		c.planted.Key = k.region.StartKey
	}
	c.World.Sayf("region %d: machine %d has a row from nowhere", k.region.Id, peer.StoreId)
	batch := &engine.Batch{}
	batch.Put(c.planted.CF, c.planted.Key, c.planted.Value)
	if _, err := c.engines[peer.StoreId].Write(batch); err != nil {
		c.World.Fail("machine %d: %v", peer.StoreId, err)
	}
}

// damageIsGone reports whether nobody has the planted row any more.
func (c *cluster) damageIsGone() error {
	for _, m := range c.present() {
		p := c.running[m.ID]
		if p == nil {
			return errors.New("a machine is down")
		}
		view := p.engine.Snapshot()
		_, found, err := view.Get(c.planted.CF, c.planted.Key)
		view.Close()
		if found || err != nil {
			return errors.Errorf("machine %d has the row from nowhere, %v", p.machine.ID, err)
		}
	}
	return nil
}

// StoreHeartbeat implements worker.Scheduler: it names the quarantined replicas.
func (l line) StoreHeartbeat(_ context.Context, stats *pdpb.StoreStats) error {
	c, p := l.from.cluster, l.from
	for _, id := range stats.DamagedRegionsId {
		s, _ := p.regionStatus(id)
		if strings.Contains(s.Quarantined, "rows are not those") && c.planted.Key == nil {
			c.World.Fail("machine %d: region %d: %s, and nothing was planted", p.machine.ID, id, s.Quarantined)
		}
		// Only a snapshot justifies that; see raftstore/stale_replicas.go.
		if strings.Contains(s.Quarantined, "was destroyed on this store") && !c.overlapped[s.Peer] {
			c.World.Fail("machine %d: region %d is quarantined: %s", p.machine.ID, id, s.Quarantined)
		}
		c.scheduler.damaged[s.Peer] = true
	}
	return nil
}
