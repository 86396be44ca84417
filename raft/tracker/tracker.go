package tracker

import (
	"slices"

	"github.com/pingcap/kvproto/pkg/eraftpb"

	"github.com/flotillakv/flotilla/raft/quorum"
)

// Config is the membership of a group. All sets are sorted.
//
// INVARIANT: Learners and Voters are disjoint. LearnersNext are outgoing voters that
// become learners when the change in progress ends; outside a change there are none, and
// AutoLeave is false.
type Config struct {
	Voters       quorum.Joint
	Learners     []uint64
	LearnersNext []uint64
	// AutoLeave: the leader ends the change in progress by itself once it is committed.
	AutoLeave bool
}

// Joint reports whether a configuration change is in progress.
func (c *Config) Joint() bool { return len(c.Voters.Outgoing) > 0 }

// ConfState returns the configuration as it is stored.
func (c *Config) ConfState() eraftpb.ConfState {
	return eraftpb.ConfState{
		Voters:         slices.Clone(c.Voters.Incoming),
		VotersOutgoing: slices.Clone(c.Voters.Outgoing),
		Learners:       slices.Clone(c.Learners),
		LearnersNext:   slices.Clone(c.LearnersNext),
		AutoLeave:      c.AutoLeave,
	}
}

// Tracker is the configuration and, between Follow and Forget, the progress of every
// member. Most nodes are followers, which have no use for it.
type Tracker struct {
	Config
	members []*Progress // sorted by id
	forced  *forced     // nil: every voter counts

	maxInflightMessages int
	maxInflightBytes    uint64
}

// New makes the tracker of an empty configuration.
func New(maxInflightMessages int, maxInflightBytes uint64) Tracker {
	return Tracker{maxInflightMessages: maxInflightMessages, maxInflightBytes: maxInflightBytes}
}

// Follow begins to follow all members, as a candidate and as a leader do: nothing is
// known about them yet, see Progress.Reset.
func (t *Tracker) Follow(next, tick uint64) {
	t.members = nil
	t.follow(next, tick)
}

// Forget leaves only the configuration.
func (t *Tracker) Forget() { t.members = nil }

// Members returns all members that are followed, sorted by id. The caller must not change
// the slice.
func (t *Tracker) Members() []*Progress { return t.members }

// Get returns a member's progress, or nil if id is not a member or progress is not tracked.
func (t *Tracker) Get(id uint64) *Progress {
	// Groups are small; a scan beats a search.
	for _, p := range t.members {
		if p.ID == id {
			return p
		}
	}
	return nil
}

// Switch puts a configuration in force. If the members are followed, those that stay
// keep their progress; a new one begins at next, as if heard at tick, so that a leader
// gives it an election time-out before it counts as silent.
func (t *Tracker) Switch(c Config, next, tick uint64) {
	t.Config = c
	if t.members != nil {
		t.follow(next, tick)
	}
	if t.forced != nil {
		t.ForceWith(t.forced.leader, t.forced.lost)
	}
}

func (t *Tracker) follow(next, tick uint64) {
	ids := slices.Concat(t.Voters.Incoming, t.Voters.Outgoing, t.Learners)
	slices.Sort(ids)
	ids = slices.Compact(ids)
	members := make([]*Progress, 0, len(ids))
	for _, id := range ids {
		p := t.Get(id)
		if p == nil {
			p = &Progress{ID: id, Inflights: NewInflights(t.maxInflightMessages, t.maxInflightBytes)}
			p.Reset(next, tick)
		}
		p.Learner = !t.Voters.Contains(id)
		members = append(members, p)
	}
	t.members = members
}

// forced holds the voters of a group that has lost its quorum permanently.
type forced struct {
	lost     []uint64     // members that will never answer
	leader   uint64       // decides alone if no voter is left; may be 0
	deciders quorum.Joint // the other voters
}

// Force lets no quorum wait for the lost members any more, as long as one of them is a
// voter. With an empty list every voter counts again.
func (t *Tracker) Force(lost []uint64) { t.ForceWith(0, lost) }

// ForceWith is like Force. While all incoming voters are lost, the member leader takes their place
// in quorums, although it has no vote.
func (t *Tracker) ForceWith(leader uint64, lost []uint64) {
	t.forced = nil
	if !slices.ContainsFunc(lost, t.Voters.Contains) {
		return
	}

	deciders := t.Voters.Without(lost)
	if len(deciders.Incoming) == 0 && leader != 0 {
		if t.Get(leader) == nil { // it has committed its own removal
			return
		}
		deciders.Incoming = []uint64{leader}
	}
	t.forced = &forced{lost: lost, leader: leader, deciders: deciders}
}

// Lost returns the members that no quorum waits for; nil unless the group is forced.
func (t *Tracker) Lost() []uint64 {
	if t.forced == nil {
		return nil
	}
	return t.forced.lost
}

// deciders returns the voters that quorums are made of.
func (t *Tracker) deciders() quorum.Joint {
	if t.forced == nil {
		return t.Voters
	}
	return t.forced.deciders
}

// Committed returns the last index that a quorum has durably.
func (t *Tracker) Committed() uint64 {
	return t.deciders().Reached(func(id uint64) uint64 { return t.Get(id).Match })
}

// CommittedWith returns what Committed would, if one member had the log up to match.
func (t *Tracker) CommittedWith(member, match uint64) uint64 {
	return t.deciders().Reached(func(id uint64) uint64 {
		if id == member {
			return match
		}
		return t.Get(id).Match
	})
}

// Confirmed returns the newest heartbeat round that a quorum has answered.
func (t *Tracker) Confirmed() uint64 {
	return t.deciders().Reached(func(id uint64) uint64 { return t.Get(id).Round })
}

// ActiveTick returns the latest tick since which a quorum has been heard.
func (t *Tracker) ActiveTick() uint64 {
	return t.deciders().Reached(func(id uint64) uint64 { return t.Get(id).ActiveTick })
}

// Cast records a ballot, the first one of each member only, and returns the result so
// far. Ballots of members that do not vote are kept and not counted. A forced group
// elects by all surviving voters: any of them may have the only copy of something
// committed.
func (t *Tracker) Cast(id uint64, yes bool) quorum.Result {
	if p := t.Get(id); p != nil && p.Ballot == quorum.Open {
		p.Ballot = quorum.No
		if yes {
			p.Ballot = quorum.Yes
		}
	}
	if t.forced != nil {
		return t.unanimous()
	}
	return t.Voters.Vote(func(id uint64) quorum.Ballot { return t.Get(id).Ballot })
}

func (t *Tracker) unanimous() quorum.Result {
	result := quorum.Won
	for _, id := range t.forced.deciders.IDs() {
		switch t.Get(id).Ballot {
		case quorum.No:
			return quorum.Lost
		case quorum.Open:
			result = quorum.Pending
		case quorum.Yes:
		}
	}
	return result
}
