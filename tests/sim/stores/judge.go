package stores

import (
	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/sim"
)

// judge knows what was promised, and holds it against what happens.
type judge struct {
	cluster *cluster
	logs    []*logstore.Store // by machine: of its last life

	leaders  map[regionTerm]uint64 // who led a term of a region
	commands map[regionIndex]command
	peers    map[uint64]owner // by peer id
	epochs   map[uint64]region.Epoch
	forms    map[regionEpoch]string // what a descriptor of that epoch looks like
	merged   map[uint64]bool
	filled   map[uint64]bool             // by peer id: its store has had the region, or a whole snapshot of it
	addedTo  map[uint64]uint64           // by peer id: the configuration that it was to be added to
	held     []map[uint64]*metapb.Region // by machine: what it is, as its engine shows
	shapes   map[uint64][]*metapb.Region // the latest few, one for each configuration

	history [registers]*sim.Register
	swapped [registers]map[uint64]uint64 // by what was expected

	silent bool // disks were set back, and little of all this holds
}

type regionTerm struct{ region, term uint64 }

type regionIndex struct{ region, index uint64 }

type regionEpoch struct {
	region uint64
	epoch  region.Epoch
}

// command is a committed entry, as the first replica saw it that applied it.
type command struct{ term, hash uint64 }

// owner is where a peer lives: permanently.
type owner struct{ region, store uint64 }

func newJudge(c *cluster) *judge {
	j := &judge{
		cluster: c, logs: make([]*logstore.Store, c.options.machines+1),
		leaders: map[regionTerm]uint64{}, commands: map[regionIndex]command{},
		peers: map[uint64]owner{}, epochs: map[uint64]region.Epoch{}, forms: map[regionEpoch]string{}, addedTo: map[uint64]uint64{}, merged: map[uint64]bool{}, filled: map[uint64]bool{}, shapes: map[uint64][]*metapb.Region{},
		held: make([]map[uint64]*metapb.Region, c.options.machines+1),
	}
	for i := range j.history {
		j.history[i] = sim.NewRegister()
		j.swapped[i] = map[uint64]uint64{}
	}
	return j
}

func (j *judge) breach(machine int, format string, args ...any) {
	if !j.silent {
		j.cluster.World.Fail("machine %d: "+format, append([]any{machine}, args...)...)
	}
}

// onStart looks at what a crash has left on a machine.
func (j *judge) onStart(machine int, e *memdb.Engine, log *logstore.Store) {
	j.logs[machine] = log
	j.held[machine] = map[uint64]*metapb.Region{}
	view := e.Snapshot()
	defer view.Close()
	from, to := keys.Regions()
	it := view.Iterator(engine.Local, engine.IterOptions{Lower: from, Upper: to})
	defer func() { _ = it.Close() }() // of a state in memory
	for ok := it.First(); ok; ok = it.Next() {
		value, err := it.Value()
		if err != nil {
			j.breach(machine, "%v", err)
			return
		}
		j.onState(machine, it.Key(), value)
	}
	j.requireDisjoint(machine)
}

// onBatch looks at what a batch has made visible.
func (j *judge) onBatch(machine int, _ *memdb.Engine, b *engine.Batch) {
	changed := false
	for _, op := range b.Ops() {
		if op.CF != engine.Local {
			continue
		}
		if op.Delete {
			if id, kind, ok := keys.ParseRegion(op.Key); ok && kind == keys.RegionState {
				delete(j.held[machine], id)
			}
			continue
		}
		changed = j.onState(machine, op.Key, op.Value) || changed
	}
	if changed {
		j.requireDisjoint(machine)
	}
}

// onState follows the state of a region; false if the key is of something else.
func (j *judge) onState(machine int, key, value []byte) bool {
	id, kind, ok := keys.ParseRegion(key)
	if !ok || kind != keys.RegionState {
		return false
	}
	local, err := apply.DecodeRegionState(value)
	if err != nil {
		j.breach(machine, "region %d: %v", id, err)
		return false
	}
	if local.State == raft_serverpb.PeerState_Tombstone {
		delete(j.held[machine], id)
		j.cluster.World.Observer.Role(machine, id, "", 0)
		j.onEnd(id, local)
		return true
	}
	j.held[machine][id] = local.Region
	j.filled[region.PeerOn(local.Region, uint64(machine)).GetId()] = true
	j.onDescriptor(machine, local.Region)
	return true
}

// onEnd counts the regions that others have taken over.
func (j *judge) onEnd(id uint64, local *raft_serverpb.RegionLocalState) {
	if local.MergeState.GetTarget() != nil && !j.merged[id] {
		j.merged[id] = true
		j.cluster.tally.Counts[sim.Merges]++
	}
}

// onDescriptor: an epoch means one shape; a peer id means one peer, which is added
// to the configuration that it was meant for.
func (j *judge) onDescriptor(machine int, r *metapb.Region) {
	for _, p := range r.Peers {
		is := owner{r.Id, p.StoreId}
		if was, known := j.peers[p.Id]; !known {
			j.peers[p.Id] = is
			if to, commanded := j.addedTo[p.Id]; commanded && r.RegionEpoch.ConfVer != to+1 {
				j.breach(machine, "peer %d was to be added to configuration %d, and is new in %v", p.Id, to, r)
			}
		} else if was != is {
			j.breach(machine, "peer %d is of region %d on store %d, and was of region %d on store %d", p.Id, is.region, is.store, was.region, was.store)
		}
	}
	was, known := j.epochs[r.Id]
	is := region.EpochOf(r)
	at := regionEpoch{r.Id, is}
	if form, seen := j.forms[at]; !seen {
		j.forms[at] = r.String()
	} else if form != r.String() {
		j.breach(machine, "one epoch is %v, and %v", form, r)
	}
	if known && was.Older(is) {
		if is.ConfVer > was.ConfVer {
			j.cluster.tally.Counts[sim.ConfChanges]++
		}
	}
	if !known || is.ConfVer > was.ConfVer {
		shapes := append(j.shapes[r.Id], r)
		j.shapes[r.Id] = shapes[max(0, len(shapes)-4):]
	}
	if !known || was.Older(is) {
		j.epochs[r.Id] = region.Epoch{ConfVer: max(was.ConfVer, is.ConfVer), Version: max(was.Version, is.Version)}
	}
	if !known && r.Id > uint64(j.cluster.options.regions) {
		j.cluster.tally.Counts[sim.Splits]++
	}
}

// requireDisjoint: no key has two live regions on a machine.
func (j *judge) requireDisjoint(machine int) {
	for id, a := range j.held[machine] { // the order does not matter
		for other, b := range j.held[machine] {
			if id < other && overlap(a, b) {
				j.breach(machine, "regions %v and %v share keys", a, b)
			}
		}
	}
}

// onRole: a term of a region has one leader.
func (j *judge) onRole(machine int, r raftstore.RoleChange) {
	w := j.cluster.World
	w.Note(r.Region, r.Peer, uint64(r.Role), r.Term, r.Leader)
	w.Sayf("machine %d: region %d: peer %d: %v of term %d, leader %d", machine, r.Region, r.Peer, r.Role, r.Term, r.Leader)
	w.Observer.Role(machine, r.Region, r.Role.String(), r.Term)
	if r.Role != raft.Leader {
		return
	}
	at := regionTerm{r.Region, r.Term}
	switch leader, known := j.leaders[at]; {
	case !known:
		j.leaders[at] = r.Peer
		j.cluster.tally.Counts[sim.Elections]++
		if j.cluster.scheduler.transferees[r.Region] == r.Peer {
			j.cluster.tally.Counts[sim.Transfers]++
		}
	case leader != r.Peer:
		j.breach(machine, "term %d of region %d is led by peers %d and %d", r.Term, r.Region, leader, r.Peer)
	}
}

// onEntries: what is applied is the same everywhere, is in this machine's own log,
// and was on a majority of logs when it was first passed to apply.
func (j *judge) onEntries(p *process, id uint64, entries []*eraftpb.Entry) {
	if len(entries) == 0 {
		return
	}
	j.cluster.tally.Counts[sim.Applied] += uint64(len(entries))
	last := entries[len(entries)-1]
	if !has(p.log, id, last.Index, last.Term) {
		j.breach(p.machine.ID, "region %d: entry %d/%d is applied and not in the log", id, last.Term, last.Index)
	}
	for _, e := range entries {
		at, is := regionIndex{id, e.Index}, command{e.Term, hashOf(e)}
		was, known := j.commands[at]
		if !known {
			j.commands[at] = is
			j.cluster.tally.Counts[sim.Commits]++
			j.requireMajority(p, id, e)
		} else if was != is {
			j.breach(p.machine.ID, "region %d: entry %d/%d is applied, elsewhere one of term %d, or it is another", id, e.Term, e.Index, was.term)
		}
	}
	j.requireLeasesApart(p.machine.ID)
}

// requireMirrored: what follows the rows in memory has what the engine has, between any two
// steps of a store.
func (j *judge) requireMirrored(p *process) {
	if !p.changed {
		return
	}
	p.changed = false
	if err := p.compare(); err != nil {
		j.breach(p.machine.ID, "rows in memory: %v", err)
	}
}

func hashOf(e *eraftpb.Entry) uint64 {
	h := sim.Mix(uint64(e.EntryType), uint64(len(e.Data)), uint64(len(e.Context)))
	for _, b := range e.Data {
		h = (h ^ uint64(b)) * 1099511628211
	}
	return h
}

// has reports whether a log holds an entry, be it in a snapshot.
func has(log *logstore.Store, id, index, term uint64) bool {
	if log == nil {
		return false
	}
	r, ok := log.Region(id)
	if !ok {
		return false
	}
	if r.TruncatedIndex() > index {
		return true
	}
	t, err := r.Term(index)
	return err == nil && t == term
}

// requireMajority: what is committed is in a majority of the logs. The members are
// those that the machine knows; it may have changed them since the entry was
// committed, so the members before count as well. A region that was taken over has no logs
// any more: who has not heard of that may still apply what its last leader had committed
// behind the entry that closed it, and that says nothing.
func (j *judge) requireMajority(p *process, id uint64, e *eraftpb.Entry) {
	var now *metapb.Region
	for _, r := range p.store.Regions() {
		if r.Id == id {
			now = r
		}
	}
	if now == nil || j.merged[id] || j.onMajority(now, e) {
		return
	}
	for _, before := range j.shapes[id] {
		if region.EpochOf(before).ConfVer+4 > region.EpochOf(now).ConfVer && j.onMajority(before, e) {
			return
		}
	}
	j.breach(p.machine.ID, "region %d: entry %d/%d is committed, and not in a majority of the logs of %v", id, e.Term, e.Index, now.Peers)
}

func (j *judge) onMajority(r *metapb.Region, e *eraftpb.Entry) bool {
	var incoming, outgoing, inIncoming, inOutgoing int
	for _, peer := range r.Peers {
		have := 0
		if has(j.logs[peer.StoreId], r.Id, e.Index, e.Term) || j.cluster.sick[peer.Id] { // it had it
			have = 1
		}
		if peer.Role == metapb.PeerRole_Voter || peer.Role == metapb.PeerRole_IncomingVoter {
			incoming++
			inIncoming += have
		}
		if peer.Role == metapb.PeerRole_Voter || peer.Role == metapb.PeerRole_DemotingVoter {
			outgoing++
			inOutgoing += have
		}
	}
	return inIncoming > incoming/2 && inOutgoing > outgoing/2
}

// requireLeasesApart: no key is answered alone for by two leaders.
func (j *judge) requireLeasesApart(machine int) {
	type holder struct {
		machine int
		region  *metapb.Region
	}
	var holders []holder
	for _, p := range j.cluster.running {
		if p == nil {
			continue
		}
		lease := map[uint64]bool{}
		for _, s := range p.store.Status().Regions {
			if s.Lease {
				lease[s.ID] = true
			}
		}
		if len(lease) == 0 {
			continue
		}
		for _, r := range p.store.Regions() {
			if lease[r.Id] {
				holders = append(holders, holder{p.machine.ID, r})
			}
		}
	}
	for i, a := range holders {
		for _, b := range holders[:i] {
			if overlap(a.region, b.region) {
				j.breach(machine, "machines %d and %d both hold leases, of %v and %v", b.machine, a.machine, b.region, a.region)
			}
		}
	}
}
