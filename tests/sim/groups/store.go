package groups

import (
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/tests/sim"
	"github.com/flotillakv/flotilla/tests/sim/disk"
)

// store is the process of a machine in one life.
type store struct {
	cluster  *cluster
	machine  *sim.Machine
	rand     *rand.Rand
	log      *logstore.Store
	replicas []*replica // by group

	roundDue bool
	queue    []job
	writing  []job // the sync is under way
	writes   int

	ticks int
	heard []heard // from the stores, by machine
}

// heard is what a store knows of another: when it last said a word, and in which
// of its lives.
type heard struct {
	tick int
	life uint64
}

// job is what a round wants durable, and what may leave then.
type job struct {
	changes  []change
	messages []post
}

// post is a message with its addressee.
type post struct {
	replica *replica
	message *eraftpb.Message
}

var _ sim.Program = (*store)(nil)

// boot starts a store from its machine's disk.
func (c *cluster) boot(m *sim.Machine) sim.Program {
	s := &store{cluster: c, machine: m, rand: c.World.Rand(forStore, uint64(m.ID), m.Life()),
		heard: make([]heard, c.options.machines+1)}
	c.stores[m.ID] = nil
	if err := s.open(); err != nil {
		s.onDiskError(err)
		return nil
	}
	c.stores[m.ID] = s
	s.wake()
	return s
}

func (s *store) open() (err error) {
	o := &s.cluster.options
	s.log, err = logstore.Open(s.machine.Disk, "log", logstore.Options{
		SegmentBytes: o.segmentBytes, CacheBytes: o.cacheBytes, RecycleSegments: 1,
		Rand: s.cluster.World.Rand(forLog, uint64(s.machine.ID), s.machine.Life()),
		Now:  func() time.Time { return time.Unix(0, int64(s.machine.Clock.Now())) },
		Go:   func(f func()) { f() },
	})
	if err != nil {
		return err
	}
	for _, g := range s.cluster.groups {
		if err := s.openGroup(g); err != nil {
			return errors.WithMessagef(err, "group %d", g.id)
		}
	}
	return nil
}

// openGroup holds what the disk has of a group against what it has promised, and
// starts the member whose log is there. A member of the beginning begins.
func (s *store) openGroup(g *group) error {
	region, there := s.log.Region(g.id)
	owner := uint64(0)
	if there {
		owner = binary.BigEndian.Uint64(region.State(memberMark))
	}
	for id := range g.all() {
		if g.machineOf(id) != s.machine.ID {
			continue
		}
		mine := region
		if id != owner {
			mine = nil
		}
		if err := g.platter(id).found(mine); err != nil {
			s.cluster.World.Fail("machine %d group %d member %d: after the start: %v", s.machine.ID, g.id, id, err)
		}
		if !there && id <= uint64(s.cluster.options.replicas) && !g.platter(id).destroyed {
			return s.create(g, id, initialIndex, initialTerm)
		}
	}
	if !there {
		return nil
	}
	return s.startReplica(g, owner, true)
}

// create begins the log of a new member and starts it.
func (s *store) create(g *group, id, index, term uint64) error {
	r := &replica{store: s, group: g, id: id, platter: g.platter(id)}
	begin := change{replica: r, begin: true, index: index, term: term, hard: &eraftpb.HardState{Term: term, Commit: index}}
	if err := s.writeLog([]job{{changes: []change{begin}}}); err != nil {
		r.platter.uncertain = []change{begin}
		return err
	}
	r.platter.apply(&begin)
	return s.startReplica(g, id, false)
}

// destroy ends a member that has left its group.
func (s *store) destroy(r *replica) {
	if !s.machine.Effect() {
		return
	}
	for _, jobs := range [][]job{s.queue, s.writing} {
		for i := range jobs {
			jobs[i].forget(r)
		}
	}
	r.stop()
	s.replicas = slices.DeleteFunc(s.replicas, func(other *replica) bool { return other == r })
	end := change{replica: r, destroy: true}
	if err := s.writeLog([]job{{changes: []change{end}}}); err != nil {
		r.platter.uncertain = append(r.platter.uncertain, end)
		s.onDiskError(err)
		return
	}
	r.platter.apply(&end)
}

// forget drops what a job has of a replica.
func (j *job) forget(r *replica) {
	j.changes = slices.DeleteFunc(j.changes, func(c change) bool { return c.replica == r })
	j.messages = slices.DeleteFunc(j.messages, func(p post) bool { return p.replica == r })
}

// onDiskError: the first storage error ends the process. Without power that is
// what the fault wanted; with power it is a finding.
func (s *store) onDiskError(err error) {
	if !errors.Is(err, disk.ErrPowerCut) && !errors.Is(err, disk.ErrStale) {
		s.cluster.World.Fail("machine %d: %v", s.machine.ID, err)
	}
	s.machine.Fail()
}

// Tick implements sim.Program.
func (s *store) Tick() {
	s.ticks++
	for _, r := range s.replicas {
		r.node.Tick()
		r.maybeSleep()
		r.touch()
	}
	s.keepTouch()
}

// Dying implements sim.Program. The write under way may reach the disk.
func (s *store) Dying(r *rand.Rand) {
	if len(s.writing) > 0 {
		for i := range s.writing {
			for _, c := range s.writing[i].changes {
				p := c.replica.platter
				p.uncertain = append(p.uncertain, c)
			}
		}
		if draw := r.IntN(4); draw > 0 {
			s.cluster.tally.Counts[sim.TornWrites]++
			if draw > 1 {
				s.machine.Disk.CutAt(s.machine.Disk.Changes() + 1 + r.Uint64N(4))
			}
			_ = s.writeLog(s.writing) // the next boot finds out
		}
	}
	s.cluster.stores[s.machine.ID] = nil
	s.cluster.hangUp(s.machine.ID)
}

// wake has a round happen soon.
func (s *store) wake() {
	if s.roundDue {
		return
	}
	s.roundDue = true
	s.machine.After(time.Duration(s.rand.IntN(100))*time.Microsecond, s.round)
}

// round takes what the nodes want done: the log first, then the messages.
func (s *store) round() {
	s.roundDue = false
	var j job
	var now []post
	for _, r := range s.replicas {
		if r.due {
			r.due = false
			now = r.output(now, &j)
		}
		if !s.machine.Up() {
			return
		}
	}
	if s.cluster.bug == BugMessagesBeforeSync {
		now, j.messages = append(now, j.messages...), nil
	}
	if len(j.changes) > 0 || len(j.messages) > 0 {
		s.queue = append(s.queue, j)
	}
	s.kick()
	s.send(now)
}

// send puts messages on the network, one effect each.
func (s *store) send(posts []post) bool {
	for _, p := range posts {
		if !s.machine.Effect() {
			return false
		}
		p.replica.send(p.message)
	}
	return true
}

// kick begins the next write of the log, unless one is under way.
func (s *store) kick() {
	if len(s.writing) > 0 || len(s.queue) == 0 {
		return
	}
	s.writing, s.queue = s.queue, nil
	s.machine.After(s.machine.SyncTime(), s.written)
	if s.cluster.bug == BugPersistedBeforeSync {
		s.persisted(s.writing)
	}
}

// written is the end of a sync: messages that waited leave, and the nodes learn
// what is durable.
func (s *store) written() {
	if !s.machine.Effect() {
		return
	}
	if err := s.writeLog(s.writing); err != nil {
		s.onDiskError(err)
		return
	}
	jobs := s.writing
	s.writing = nil
	for i := range jobs {
		for k := range jobs[i].changes {
			s.cluster.onDurable(&jobs[i].changes[k])
		}
	}
	for i := range jobs {
		if !s.send(jobs[i].messages) {
			return
		}
	}
	if !s.machine.Effect() {
		return
	}
	s.persisted(jobs)
	s.purge()
	s.kick()
}

func (s *store) persisted(jobs []job) {
	for i := range jobs {
		for k := range jobs[i].changes {
			c := &jobs[i].changes[k]
			if c.number > 0 {
				c.replica.onPersisted(c)
			}
		}
	}
}

func (s *store) writeLog(jobs []job) error {
	var g logstore.Group
	for i := range jobs {
		for k := range jobs[i].changes {
			c := &jobs[i].changes[k]
			c.addTo(&g, c.replica.group.id)
		}
	}
	if g.Empty() {
		return nil
	}
	s.cluster.tally.Counts[sim.LogWrites]++
	s.cluster.World.Note(uint64(s.machine.ID), uint64(g.Bytes()))
	return s.log.Write(&g)
}

// purge gives up old segments now and then.
func (s *store) purge() {
	if s.writes++; s.writes%16 != 0 || !s.machine.Up() {
		return
	}
	if err := s.log.Purge(); err != nil {
		s.onDiskError(err)
	}
}

// receive takes a message from the network. The leader's first word to a new
// member brings it to life.
func (s *store) receive(g *group, m *eraftpb.Message) {
	r := s.replicaOf(g)
	if r == nil && g.machineOf(m.To) == s.machine.ID && !g.platter(m.To).begun && !g.platter(m.To).destroyed {
		if err := s.create(g, m.To, 0, 0); err != nil {
			s.onDiskError(err)
			return
		}
		r = s.replicaOf(g)
	}
	if r != nil && r.id == m.To {
		r.receive(m)
	}
}

// replicaOf is the replica of a group, nil if there is none.
func (s *store) replicaOf(g *group) *replica {
	if s == nil {
		return nil
	}
	for _, r := range s.replicas {
		if r.group == g {
			return r
		}
	}
	return nil
}
