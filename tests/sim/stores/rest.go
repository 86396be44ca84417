package stores

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/ledger"
)

const (
	restLimit = 60 * time.Second
	restLook  = 200 * time.Millisecond
)

// rest heals everything, waits for the cluster to come to rest, and looks at the end.
func (c *cluster) rest() error {
	w := c.World
	c.resting = true
	c.Heal()
	if c.txns != nil {
		return c.txns.rest()
	}
	if c.scheduled != nil {
		c.scheduled.group.Heal()
	}
	p := &prober{client: newClient(c, 1<<32)}
	w.After(time.Second, p.next)
	err := c.await("no rest", func() error {
		if err := c.level(); err != nil {
			return err
		}
		if p.register < registers {
			return errors.Errorf("register %d takes no write", p.register)
		}
		return nil
	})
	if err != nil {
		return err
	}
	if c.options.damaged {
		c.damage(w.Rand(forDamage))
		if err := c.await("damage is not healed", func() error { return cmp.Or(c.damageIsGone(), c.level()) }); err != nil {
			return err
		}
		c.tally.Counts[sim.Healed]++
	}
	c.checkHistory()
	for _, m := range c.present() {
		c.running[m.ID].count()
	}
	return w.Err()
}

// present returns the machines that are not gone permanently.
func (c *cluster) present() []*sim.Machine {
	return slices.DeleteFunc(slices.Clone(c.Machines), func(m *sim.Machine) bool { return m.Absent })
}

// await lets time pass until nothing is missing.
func (c *cluster) await(what string, missing func() error) error {
	w, why, limit := c.World, errors.New("no time"), restLimit
	if c.scheduled != nil {
		limit = scheduledRestLimit
	}
	for until := w.Now() + limit; w.Now() < until && why != nil; {
		if err := w.Run(w.Now() + restLook); err != nil {
			return err
		}
		why = missing()
	}
	if why != nil {
		c.sayReplicas()
		w.Fail("%s within %v: %v", what, limit, why)
	}
	return w.Err()
}

// sayReplicas adds the state of every replica to the time line.
func (c *cluster) sayReplicas() {
	for _, k := range c.scheduler.sorted() {
		for _, peer := range k.region.Peers {
			if p := c.running[peer.StoreId]; p != nil {
				s, _ := p.regionStatus(k.region.Id) // without a replica all is zero
				c.World.Remarkf(0, "region %d: at the end, peer %d (%v) on machine %d is %q in term %d with leader %d, last index %d, commit %d, applied %d",
					k.region.Id, peer.Id, peer.Role, peer.StoreId, s.Role, s.Term, s.Leader, s.Last, s.Committed, s.Applied)
			}
		}
	}
}

// prober writes to one register after the other until each was answered.
type prober struct {
	client   *client
	register int
}

func (p *prober) next() {
	if p.register == registers {
		return
	}
	p.client.do(put, p.register, func(err error) {
		if err == nil {
			p.register++
			p.client.cluster.World.After(0, p.next)
			return
		}
		p.client.cluster.World.After(100*time.Millisecond, p.next)
	})
}

// level says what is still missing until everything is at rest: the regions tile
// the key space, each is what the scheduler wants and is the same on all of its
// machines, and there is nothing else.
func (c *cluster) level() error {
	if c.scheduled != nil {
		if err := c.scheduled.settled(); err != nil {
			return err
		}
	}
	for _, m := range c.present() {
		if n := len(c.open[m.ID]); n > 0 {
			return errors.Errorf("%d operations are open on machine %d", n, m.ID)
		}
		if c.running[m.ID] == nil {
			return errors.Errorf("machine %d is down", m.ID)
		}
	}
	end := []byte(nil)
	regions := c.scheduler.sorted()
	for i, k := range regions {
		if !bytes.Equal(k.region.StartKey, end) || (i > 0 && len(end) == 0) {
			return errors.Errorf("region %v follows the key %q", k.region, end)
		}
		end = k.region.EndKey
		if !c.scheduler.well(k.region) {
			return errors.Errorf("region %d has not become the %d voters that the scheduler wants; its peers are %v", k.region.Id, c.options.replicas, k.region.Peers)
		}
		if err := c.same(k.region); err != nil {
			return err
		}
	}
	if len(regions) == 0 || len(end) > 0 {
		return errors.Errorf("no region is known from %q", end)
	}
	for _, m := range c.present() {
		if err := c.noMore(c.running[m.ID]); err != nil {
			return err
		}
	}
	return nil
}

// same says how the replicas of a region differ.
func (c *cluster) same(r *metapb.Region) error {
	leaders := 0
	var first raftstore.RegionStatus
	var rows []engine.Op
	for i, peer := range r.Peers {
		p := c.running[peer.StoreId]
		s, ok := p.regionStatus(r.Id)
		switch {
		case !ok:
			return errors.Errorf("region %d: machine %d has no replica", r.Id, peer.StoreId)
		case s.Quarantined != "":
			return errors.Errorf("region %d: machine %d: quarantined: %s", r.Id, peer.StoreId, s.Quarantined)
		case s.Inconsistent:
			c.World.Fail("region %d: machine %d: no majority holds the same", r.Id, peer.StoreId)
		case s.Peer != peer.Id, s.Epoch != region.EpochOf(r):
			return errors.Errorf("region %d: machine %d has peer %d of epoch %v, the scheduler knows %v", r.Id, peer.StoreId, s.Peer, s.Epoch, r)
		case s.Applied != s.Last:
			return errors.Errorf("region %d: machine %d has applied %d of %d", r.Id, peer.StoreId, s.Applied, s.Last)
		case i > 0 && (s.Term != first.Term || s.Applied != first.Applied):
			return errors.Errorf("region %d: machines %d and %d differ: %+v and %+v", r.Id, r.Peers[0].StoreId, peer.StoreId, first, s)
		case i > 0 && s.Floor != first.Floor:
			c.World.Fail("region %d: machines %d and %d have the floors %d and %d", r.Id, r.Peers[0].StoreId, peer.StoreId, first.Floor, s.Floor)
		}
		if s.Leads {
			leaders++
		}
		held, err := ledger.Rows(p.engine, r)
		if err != nil {
			return err
		}
		if i == 0 {
			first, rows = s, held
		} else if at := ledger.FirstDifference(rows, held); at != "" && c.planted.Key != nil {
			return errors.Errorf("region %d: machines %d and %d differ: %s", r.Id, r.Peers[0].StoreId, peer.StoreId, at)
		} else if at != "" {
			c.World.Fail("region %d: machines %d and %d have applied %d and differ: %s", r.Id, r.Peers[0].StoreId, peer.StoreId, s.Applied, at)
		}
	}
	if leaders != 1 {
		return errors.Errorf("region %d: %d leaders", r.Id, leaders)
	}
	return nil
}

// noMore: a machine has no peer that the scheduler does not know, and no row
// outside of its regions. It was told which of them it leads.
func (c *cluster) noMore(p *process) error {
	leads := map[uint64]uint64{}
	for _, s := range p.store.Status().Regions {
		if s.Leads {
			leads[s.ID] = s.Term
		}
		k := c.scheduler.known[s.ID]
		if k == nil || region.PeerByID(k.region, s.Peer).GetStoreId() != uint64(p.machine.ID) {
			return errors.Errorf("machine %d has a peer that nobody knows: %+v", p.machine.ID, s)
		}
	}
	if !maps.Equal(leads, p.leads) {
		c.World.Fail("machine %d leads regions in terms %v, and was told %v", p.machine.ID, leads, p.leads)
	}
	if log := p.log.Regions(); len(log) != len(p.store.Regions()) {
		return errors.Errorf("machine %d has logs of regions %v, and %d regions", p.machine.ID, log, len(p.store.Regions()))
	}
	rows, err := ledger.Rows(p.engine, &metapb.Region{})
	if err != nil {
		return err
	}
	for _, row := range rows {
		if p.store.RegionFor(row.Key) == nil {
			return errors.Errorf("machine %d: row %s %q is in no region", p.machine.ID, row.CF, row.Key)
		}
	}
	return nil
}

// checkHistory: what is left belongs to what clients have seen.
func (c *cluster) checkHistory() {
	for register := range registers {
		h := c.judge.history[register]
		began := h.Begin()
		k := c.scheduler.find(keyOf(register))
		view := c.running[k.region.Peers[0].StoreId].engine.Snapshot()
		value, _, err := view.Get(engine.Raw, keyOf(register))
		view.Close()
		if err != nil {
			c.World.Fail("register %d: %v", register, err)
			return
		}
		id := uint64(0)
		if len(value) > 0 {
			if id, err = strconv.ParseUint(string(value), 10, 64); err != nil {
				c.World.Fail("register %d is %q", register, value)
				return
			}
		}
		h.Read(id, began)
		if err := h.Err(); err != nil {
			c.World.Fail("register %d: %v", register, err)
		}
	}
}
