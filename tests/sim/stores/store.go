package stores

import (
	"bytes"
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/engine"
	"github.com/flotillakv/flotilla/engine/enginetest"
	"github.com/flotillakv/flotilla/engine/memdb"
	"github.com/flotillakv/flotilla/kv/mvcc"
	"github.com/flotillakv/flotilla/raftstore"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/keys"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/raftstore/worker"
	"github.com/flotillakv/flotilla/snap"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/disk"
	"github.com/flotillakv/flotilla/tests/sim/ledger"
)

// process is a store in one life of its machine.
type process struct {
	cluster   *cluster
	machine   *sim.Machine
	engine    *memdb.Engine
	log       *logstore.Store
	snapshots *snap.Manager
	store     *raftstore.Store
	rand      *rand.Rand

	due     [raftstore.Parts]bool // a step of the part is planned
	slow    int                   // faults under way that delay what is applied
	failed  error                 // told by Fatal
	booting bool
	streams []*snapshotStream // of the step under way
	latches map[int][]func()  // by register: who waits for its turn to compare and swap

	leads   map[uint64]uint64 // by region: the term in which this store leads it, as it was told
	follow  raftstore.Follow  // mirrors the family of the scratch keys, or that of the locks
	compare func() error      // returns how the mirror differs from the engine
	changed bool              // the family has, since the mirror was last compared

	service *service // of transactions; nil without them
	link    *link    // to the product's scheduler; nil without it
}

var _ sim.Program = (*process)(nil)

// boot starts a store from its machine's disk and engine.
func (c *cluster) boot(m *sim.Machine) sim.Program {
	p := &process{
		cluster: c, machine: m, engine: c.engines[m.ID], booting: true,
		rand: c.World.Rand(forProcess, uint64(m.ID), m.Life()), latches: map[int][]func(){}, leads: map[uint64]uint64{},
	}
	c.running[m.ID] = nil
	if err := p.open(); err != nil {
		p.onError(err)
		return nil
	}
	p.booting = false
	if !m.Up() {
		c.crashEngine(m.ID, p.rand) // it died while it started, and did not notice
		return nil
	}
	c.running[m.ID] = p
	if p.service != nil {
		p.service.start()
	}
	p.wake()
	return p
}

func (p *process) open() (err error) {
	o, m := &p.cluster.options, p.machine
	p.log, err = logstore.Open(m.Disk, "log", logstore.Options{
		SegmentBytes: o.segmentBytes, CacheBytes: o.cacheBytes, RecycleSegments: 1,
		Rand: p.cluster.World.Rand(forLog, uint64(m.ID), m.Life()), Now: p.now, Go: func(f func()) { f() },
	})
	if err != nil {
		return err
	}
	if err := p.found(); err != nil {
		return err
	}
	if err := p.forget(); err != nil {
		return err
	}
	if err := p.openSnapshots(); err != nil {
		return err
	}
	p.cluster.judge.onStart(m.ID, p.engine, p.log)
	if err := p.mirror(); err != nil {
		return err
	}
	followed := p.withIndex(p.withFeed(&watchedEngine{p.engine, p}))
	p.store, err = raftstore.Open(raftstore.Options{
		Follow: p.follow, AlignSplitKey: mvcc.AlignSplitKey,
		StoreID: uint64(m.ID), ClusterID: 7, Config: o.config, Engine: followed, Log: p.log, Manual: true,
		Transport: transport{p}, Scheduler: p.scheduler(), Now: p.now, Rand: p.cluster.World.Rand(forStore, uint64(m.ID), m.Life()),
		Logger: p.cluster.logger(), Snapshots: p.snapshots, OpenSnapshot: p.openSnapshot, NewRaft: o.newRaft,
		Fatal: func(err error) { p.failed = err },
		Events: raftstore.Events{
			OnRole: func(r raftstore.RoleChange) { p.cluster.judge.onRole(m.ID, r) },
			OnGroup: func(g *logstore.Group) {
				p.cluster.World.Note(uint64(m.ID), uint64(g.Bytes()))
				p.effect() // what is written after the end is not written
			},
			OnEntries: func(region uint64, entries []*eraftpb.Entry) { p.cluster.judge.onEntries(p, region, entries) },
		},
	})
	if err != nil {
		return err
	}
	p.store.OnLead(func(region, term uint64) {
		if p.leads[region] = term; term == 0 {
			delete(p.leads, region)
		}
	})
	return nil
}

// scheduler connects the store to the scheduler of the run.
func (p *process) scheduler() worker.Scheduler {
	if p.cluster.scheduled == nil {
		return line{p}
	}
	p.link = &link{scheduled: p.cluster.scheduled, from: p}
	return p.link
}

// mirror loads the rows that the store also keeps in memory.
func (p *process) mirror() error {
	if p.cluster.txns != nil {
		p.service = newService(p)
		p.follow, p.compare = raftstore.Follow{CF: engine.Lock, Follower: p.service.locks}, func() error { return ledger.CompareLocks(p.service.locks, p.engine) }
		return p.service.locks.Load(p.engine)
	}
	m, err := enginetest.NewMirror(p.engine, engine.Default)
	p.follow, p.compare = raftstore.Follow{CF: engine.Default, Follower: m}, m.Compare
	return err
}

// now is what the machine's clock shows.
func (p *process) now() time.Time {
	return sim.Epoch.Add(p.machine.Clock.Now() + p.cluster.later)
}

// logger writes to the time line, if that is recorded.
func (c *cluster) logger() *slog.Logger {
	if !c.World.Traced() {
		return nil
	}
	return slog.New(slog.NewTextHandler(timeLine{c.World}, &slog.HandlerOptions{
		Level: slog.LevelDebug,
		ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
			if a.Key == slog.TimeKey || a.Key == slog.LevelKey {
				return slog.Attr{}
			}
			return a
		},
	}))
}

type timeLine struct{ world *sim.World }

func (l timeLine) Write(line []byte) (int, error) {
	l.world.Sayf("%s", bytes.TrimSpace(line))
	return len(line), nil
}

// found gives an empty machine its part of the regions that there are from the
// beginning, once: their logs begin, as a bootstrap leaves them.
func (p *process) found() error {
	c := p.cluster
	if c.founded[p.machine.ID] || len(p.log.Regions()) > 0 {
		c.founded[p.machine.ID] = true
		return nil
	}
	group := &logstore.Group{}
	for _, r := range c.initial {
		if region.PeerOn(r, uint64(p.machine.ID)) == nil {
			continue
		}
		local, _ := apply.InitialState(r, keys.InitialIndex, keys.InitialTerm)
		mark, err := apply.EncodeRegionState(local)
		if err != nil {
			return err
		}
		group.SetState(r.Id, descriptorMark, mark)
		group.SetHardState(r.Id, &eraftpb.HardState{Term: keys.InitialTerm, Commit: keys.InitialIndex})
		group.Begin(r.Id, keys.InitialIndex, keys.InitialTerm)
	}
	if err := p.log.Write(group); err != nil {
		return err
	}
	c.founded[p.machine.ID] = true
	return nil
}

// descriptorMark is where raftstore looks for the descriptor of a region that the
// engine knows nothing of.
const descriptorMark = 1

func (p *process) note(s string) { p.cluster.World.NoteBytes([]byte(s)) }

// effect is asked before whatever outlasts the process; when it says no, the
// process is no more.
func (p *process) effect() bool { return (p.booting || p.alive()) && p.machine.Effect() }

// onError: a storage error ends the process. With the power on it is a finding.
func (p *process) onError(err error) {
	dead := !p.machine.Up() || p.cluster.engines[p.machine.ID] != p.engine
	if !dead && !errors.Is(err, disk.ErrPowerCut) && !errors.Is(err, disk.ErrStale) && !errors.Is(err, engine.ErrClosed) {
		p.cluster.World.Fail("machine %d: %v", p.machine.ID, err)
	}
	p.machine.Fail()
	if p.cluster.engines[p.machine.ID] == p.engine {
		p.cluster.crashEngine(p.machine.ID, p.rand) // it died while it started
	}
}

// alive reports whether this process is the one that runs.
func (p *process) alive() bool { return p.cluster.running[p.machine.ID] == p }

// Tick implements sim.Program.
func (p *process) Tick() {
	p.store.Tick()
	if p.service != nil {
		p.service.tick()
	}
	p.wake()
}

// Dying implements sim.Program. It may be in the middle of a step, so the store
// is not closed: nothing of it reaches anybody any more.
func (p *process) Dying(r *rand.Rand) {
	p.count()
	p.cluster.running[p.machine.ID] = nil
	p.cluster.crashEngine(p.machine.ID, r)
	p.cluster.hangUp(p.machine.ID)
	if p.service != nil {
		p.service.hangUp()
	}
}

// count adds to the tally what the store did in this life.
func (p *process) count() {
	n, sum := p.store.Status().Counters, &p.cluster.tally.Counts
	sum[sim.LeaseReads] += n.LeaseReads
	sum[sim.QuorumReads] += n.QuorumReads
	sum[sim.FollowerReads] += n.ReplicaReads
	sum[sim.Compactions] += n.Compactions
	sum[sim.LogWrites] += n.LogWrites
	sum[sim.Snapshots] += n.Installs
	sum[sim.Checks] += n.Checks
	if p.service != nil {
		sum[sim.LockWaits] += p.service.waits()
	}
}

// wake has every part of the store take a step, each in its own time: a round
// goes on while what an earlier one has written is being synced.
func (p *process) wake() {
	for part := range raftstore.Parts {
		if p.due[part] {
			continue
		}
		p.due[part] = true
		p.machine.After(p.delay(part), func() { p.step(part) })
	}
}

// delay is how long a part takes to come to what there is to do.
func (p *process) delay(part raftstore.Part) time.Duration {
	o, upTo := &p.cluster.options, 100*time.Microsecond
	switch part {
	case raftstore.LogPart:
		return p.machine.SyncTime()
	case raftstore.ApplyPart:
		if upTo = o.applyDelay; p.slow > 0 {
			upTo = 2 * time.Second
		}
		if p.cluster.resting {
			upTo = min(upTo, 10*time.Millisecond)
		}
	case raftstore.BackgroundPart:
		if upTo = 5 * time.Millisecond; p.slow > 0 && !p.cluster.resting {
			upTo = 2 * time.Second
		}
	case raftstore.RaftPart, raftstore.Parts:
	}
	return time.Duration(p.rand.Int64N(int64(upTo)))
}

func (p *process) step(part raftstore.Part) {
	p.due[part] = false
	did := p.store.StepPart(part)
	p.hangUpStreams()
	switch {
	case !p.alive():
	case p.failed != nil:
		p.onError(p.failed)
	case p.machine.Disk.Dark(): // be it that nobody has noticed
		p.onError(disk.ErrPowerCut)
	default:
		p.cluster.judge.requireMirrored(p)
		if did {
			p.wake()
		}
		if p.service != nil {
			p.service.wake()
		}
	}
}

// flush makes the engine durable.
func (p *process) flush() {
	if err := p.engine.Flush(context.Background()); err != nil {
		p.cluster.World.Fail("machine %d: flush: %v", p.machine.ID, err)
	}
}

// regionStatus is the status of a region here.
func (p *process) regionStatus(id uint64) (raftstore.RegionStatus, bool) {
	for _, s := range p.store.Status().Regions {
		if s.ID == id {
			return s, true
		}
	}
	return raftstore.RegionStatus{}, false
}

// transport puts what a store sends on the network.
type transport struct{ from *process }

var _ raftstore.Transport = transport{}

func (t transport) Send(m *raft_serverpb.RaftMessage) {
	p := t.from
	if !p.alive() || !p.effect() {
		return
	}
	data, err := m.Marshal()
	if err != nil {
		p.cluster.World.Fail("machine %d: %v", p.machine.ID, err)
		return
	}
	p.cluster.World.NoteBytes(data)
	p.cluster.sayMessage("sends", m)
	p.cluster.Network.Send(p.machine.ID, int(m.ToPeer.StoreId), data)
}

func (t transport) Flush() {}
