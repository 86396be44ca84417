package groups

import (
	"math/rand/v2"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
)

// reconfigure proposes changes of membership until one is taken. Most are refused:
// they make no sense, or another is pending.
func (r *replica) reconfigure(random *rand.Rand) {
	for range 6 {
		cc := r.drawChange(random)
		if _, _, err := r.node.ProposeConfChange(cc); err == nil {
			return
		} else if errors.Is(err, raft.ErrLeaderLeaves) {
			r.leaveJoint()
			return
		}
	}
}

// drawChange draws any change that may make sense.
func (r *replica) drawChange(random *rand.Rand) *eraftpb.ConfChangeV2 {
	cc := &eraftpb.ConfChangeV2{Transition: eraftpb.ConfChangeTransition(random.IntN(3))}
	add := func(kind eraftpb.ConfChangeType, id uint64) {
		if id != 0 {
			cc.Changes = append(cc.Changes, &eraftpb.ConfChangeSingle{ChangeType: kind, NodeId: id})
		}
	}
	voters, learners := r.image.conf.Voters, r.image.conf.Learners
	one := func(of []uint64) uint64 {
		if len(of) == 0 {
			return 0
		}
		return of[random.IntN(len(of))]
	}
	switch random.IntN(8) {
	case 0, 1:
		add(eraftpb.ConfChangeType_AddLearnerNode, r.group.newcomer(random))
	case 2:
		add(eraftpb.ConfChangeType_AddNode, one(learners))
	case 3: // one for another
		add(eraftpb.ConfChangeType_AddNode, one(learners))
		add(eraftpb.ConfChangeType_RemoveNode, one(voters))
	case 4:
		add(eraftpb.ConfChangeType_AddNode, one(learners))
		add(eraftpb.ConfChangeType_AddLearnerNode, one(voters))
	case 5:
		if len(voters) > 2 {
			add(eraftpb.ConfChangeType_RemoveNode, one(voters))
		}
	case 6:
		add(eraftpb.ConfChangeType_RemoveNode, one(learners))
	default: // leave what was entered
		return &eraftpb.ConfChangeV2{}
	}
	if len(cc.Changes) == 0 {
		return &eraftpb.ConfChangeV2{}
	}
	return cc
}

// leaveJoint ends a joint configuration that waits to be ended. A leader that the
// next one does not have as a voter transfers leadership first.
func (r *replica) leaveJoint() {
	_, _, err := r.node.ProposeConfChange(&eraftpb.ConfChangeV2{})
	if errors.Is(err, raft.ErrLeaderLeaves) {
		_ = r.node.TransferLeader(r.voters.Incoming[0]) // refused: under way
	} // otherwise refused: not in one, or not now
	r.touch()
}

// newcomer is a new member on a machine that has none, 0 if all have. Until it has
// been in a configuration its id stands for its machine: its proposer
// earlier may still be heard.
func (g *group) newcomer(random *rand.Rand) uint64 {
	for _, i := range random.Perm(g.cluster.options.machines) {
		id, free := g.seat(i + 1)
		switch {
		case !free:
			continue
		case id == 0:
			g.members = append(g.members, member{machine: i + 1, platter: &platter{image: &image{}}})
			id = uint64(len(g.members))
		}
		return id
	}
	return 0
}

// seat reports whether a machine is free for a new member, and of which id if it has
// been promised to one.
func (g *group) seat(machine int) (id uint64, free bool) {
	for id := range g.all() {
		p := g.platter(id)
		if g.machineOf(id) != machine || p.destroyed {
			continue
		}
		return id, !p.begun && !g.judge.has(id)
	}
	return 0, true
}

// gcInterval is how often members that have left are looked for.
const gcInterval = time.Second

// collect has members destroyed that the newest configuration has left behind. A
// scheduler does this in a real cluster: such a member may never hear of it from
// its group.
//
// Not before a quorum of those who stay would know the new configuration after a
// power cut. A commit index is not synced for its own sake, and a replica that forgets
// that the change was committed needs the votes of the old configuration: those of
// a member that is gone included.
func (c *cluster) collect() {
	c.World.After(gcInterval, c.collect)
	for _, g := range c.groups {
		if !g.judge.confIsDurable() && c.bug != BugDestroysEarly {
			continue
		}
		for _, r := range g.running() {
			if g.judge.left[r.id] {
				r.store.machine.Do(func() {
					if !r.stopped {
						r.store.destroy(r)
					}
				})
			}
		}
	}
}

// maybeSleep has an idle group fall asleep.
func (r *replica) maybeSleep() {
	o := &r.store.cluster.options
	if o.sleeps && r.node.Role() == raft.Leader && r.store.rand.IntN(5) == 0 {
		r.node.Quiesce()
	}
}

// Stores keep in touch, since groups that sleep do not: a store that was not heard
// for an election time-out is given up, and the groups it leads here are woken.
func (s *store) keepTouch() {
	c := s.cluster
	if !c.options.sleeps {
		return
	}
	for _, m := range c.Machines {
		if m.ID == s.machine.ID {
			continue
		}
		if s.ticks%2 == 0 {
			c.post(s, m.ID, 0, nil)
		}
		if h := &s.heard[m.ID]; s.ticks-h.tick > c.options.electionTicks {
			h.tick = s.ticks
			s.wakeThoseOf(m.ID)
		}
	}
}

func (s *store) wakeThoseOf(machine int) {
	for _, r := range s.replicas {
		if leader := r.node.Leader(); leader != 0 && (r.group.machineOf(leader) == machine || r.node.Role() == raft.Leader) {
			r.node.Wake()
			r.touch()
		}
	}
}

// hear notes a word of another store. A new life of it has no leases, and the
// leaders of the old one lead no more.
func (s *store) hear(machine int, life uint64) {
	h := &s.heard[machine]
	h.tick = s.ticks
	if life <= h.life {
		return
	}
	known := h.life != 0
	h.life = life
	if !known || !s.cluster.options.tellsOfDeath {
		return
	}
	for _, r := range s.replicas {
		if leader := r.node.Leader(); leader != 0 && r.group.machineOf(leader) == machine {
			r.node.LeaderGone(leader)
			r.touch()
		}
	}
}
