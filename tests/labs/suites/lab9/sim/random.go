package sim

import (
	"cmp"
	"slices"
	"strings"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/pdpb"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/region"
	"github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"
)

// Orders chooses what the scheduler asks for during RunRandomly.
type Orders struct{ Changes, Splits bool }

// maxRegions is the number of regions at which random splits end.
const maxRegions = 6

// RunRandomly passes ticks with random commands and faults, on an unreliable network.
func (c *Cluster) RunRandomly(ticks int, o Orders) {
	c.Logf("random faults begin")
	c.unreliable = true
	for range ticks {
		if c.chance(8) {
			c.disturb(pick(c, c.Stores))
		}
		for _, s := range c.Stores {
			if c.chance(20) {
				s.mend()
			}
		}
		id := pick(c, c.Regions())
		for _, s := range c.Stores {
			if s.Status(id).Role == raft.Leader || c.chance(20) {
				s.Submit(c.randomCommand(cmp.Or(s.Replica(id).Region, c.Region(id)), o))
			}
		}
		c.Run(1)
	}
}

func (c *Cluster) disturb(s *Store) {
	switch c.t.Rand().IntN(4) {
	case 0:
		s.CrashWhen = func() bool { return c.chance(6) }
	case 1:
		s.Isolate()
	case 2:
		s.Pause(machine.Applier)
	default:
		s.Pause(pick(c, machine.Workers))
	}
}

// randomCommand returns a command of a sender that knows r.
func (c *Cluster) randomCommand(r *metapb.Region, o Orders) machine.Command {
	keys := slices.DeleteFunc(strings.Split("abcdefghijklmnopqrstuvwxyz", ""), func(key string) bool { return !region.Contains(r, []byte(key)) })
	command := commandFor(r)
	switch {
	case len(keys) == 0 || c.chance(5):
		command.Read = true
	case o.Splits && len(c.history) < maxRegions && c.chance(20):
		return c.split(r, pick(c, keys))
	case o.Changes && c.chance(4):
		command.Change = c.randomChange(r)
	case o.Changes && c.chance(20):
		command.Transfer = pick(c, r.Peers)
	default:
		command.Write = c.Write(r.Id, "-"+pick(c, keys), pick(c, keys), pick(c, keys)).Write
	}
	return command
}

// randomChange returns a change that leaves at least three voters.
func (c *Cluster) randomChange(r *metapb.Region) *machine.Change {
	change, conf, s := &machine.Change{}, machine.ConfStateOf(r), pick(c, c.Stores)
	add := func(kind eraftpb.ConfChangeType, p *metapb.Peer) {
		change.Steps = append(change.Steps, &pdpb.ChangePeer{ChangeType: kind, Peer: p})
	}
	voter := region.PeerByID(r, pick(c, conf.Voters))
	switch p := region.PeerOn(r, s.ID); {
	case region.Joint(r):
	case len(conf.Voters) > 3:
		add(Remove, voter)
	case p == nil:
		add(ToLearner, c.NewPeers(s)[0])
	case len(conf.Learners) == 0:
		return c.randomChange(r)
	case c.chance(3):
		add(Remove, region.PeerByID(r, pick(c, conf.Learners)))
	default:
		if add(ToVoter, region.PeerByID(r, pick(c, conf.Learners))); c.chance(2) {
			add(ToLearner, voter)
		}
	}
	return change
}
