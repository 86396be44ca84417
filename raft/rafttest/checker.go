package rafttest

import (
	"bytes"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raft/quorum"
)

// Checker checks a group's invariants, and keeps the first breach it sees.
//
//   - Election safety: a term has one leader.
//   - State machine safety: an index is applied with one entry everywhere.
//   - Committed is never lost: members that lack an applied entry cannot elect a leader,
//     at the moment it is applied and for ever after.
//   - Log order: a member applies without gaps, and its log is at or beyond what
//     it has applied.
//   - Leases: no leader is elected while another's lease runs, be it awake or asleep.
//   - Term and commit index of a running node never fall, and a durable vote is
//     not changed within its term.
//   - No member reports a fork.
type Checker struct {
	leaders map[uint64]uint64         // term to leader
	applied map[uint64]*eraftpb.Entry // by index, as first applied
	highest uint64                    // the largest applied index
	next    map[uint64]uint64         // member to the index it applies next
	seen    map[uint64]raft.Status    // member to its last status since its start
	votes   map[uint64]eraftpb.HardState
	voters  quorum.Joint // of the newest configuration applied anywhere
	changed uint64       // the index it is of
	leases  leases
	checked uint64 // the last term whose election was held against the leases
	err     error
	silent  bool // a disk was set back, and nothing of all this holds

	// Unpersisted: members may apply what their own disk does not have.
	Unpersisted bool
}

// NewChecker returns a checker for a new group with these voters.
func NewChecker(voters []uint64) Checker {
	return Checker{
		leases:  newLeases(),
		voters:  quorum.Joint{Incoming: voters},
		leaders: map[uint64]uint64{}, applied: map[uint64]*eraftpb.Entry{},
		next: map[uint64]uint64{}, seen: map[uint64]raft.Status{},
		votes: map[uint64]eraftpb.HardState{}, highest: InitialIndex,
	}
}

func (c *Checker) setVoters(conf eraftpb.ConfState, index uint64) {
	c.voters, c.changed = quorum.Joint{Incoming: conf.Voters, Outgoing: conf.VotersOutgoing}, index
}

// Err returns the first breach, nil if there was none.
func (c *Checker) Err() error { return c.err }

// Applied returns the largest index applied anywhere.
func (c *Checker) Applied() uint64 { return c.highest }

// Leaderships returns how many terms had a leader.
func (c *Checker) Leaderships() uint64 { return uint64(len(c.leaders)) }

func (c *Checker) breach(format string, args ...any) {
	if c.err == nil && !c.silent {
		c.err = errors.Errorf(format, args...)
	}
}

// OnReady checks a member's Ready.
func (c *Checker) OnReady(m *Member, rd *raft.Ready) {
	c.leases.onReady(m.ID, rd)
	if rd.Snapshot != nil {
		c.next[m.ID] = rd.Snapshot.Metadata.Index + 1
	}
	for i, e := range rd.Entries {
		if i > 0 && e.Index != rd.Entries[i-1].Index+1 {
			c.breach("member %d: writes %d after %d", m.ID, e.Index, rd.Entries[i-1].Index)
		}
		// What others have applied may be replaced here for a while, by a leader
		// that is behind; what this member has been given may not.
		if e.Index < c.next[m.ID] {
			c.breach("member %d: writes %s over an entry it has applied", m.ID, raft.DescribeEntry(e))
		}
	}
	c.OnStep(m)
}

// OnStep checks a member after any input.
func (c *Checker) OnStep(m *Member) {
	now, before := m.Node.Status(), c.seen[m.ID]
	if now.Term < before.Term || now.Committed < before.Committed {
		c.breach("member %d: term %d commit %d fell to term %d commit %d",
			m.ID, before.Term, before.Committed, now.Term, now.Committed)
	}
	if now.Term == before.Term && before.Vote != 0 && now.Vote != before.Vote {
		c.breach("member %d: vote of term %d changed from %d to %d", m.ID, now.Term, before.Vote, now.Vote)
	}
	if now.Applied > now.Committed || now.Committed > now.LastIndex || now.Durable > now.LastIndex {
		c.breach("member %d: applied %d, committed %d, durable %d, last %d",
			m.ID, now.Applied, now.Committed, now.Durable, now.LastIndex)
	}
	if now.Durable > m.Storage.last() && now.Durable > 0 {
		c.breach("member %d: takes %d for durable, its disk ends at %d", m.ID, now.Durable, m.Storage.last())
	}
	c.seen[m.ID] = now
	if now.Role == raft.Leader {
		if other, known := c.leaders[now.Term]; known && other != m.ID {
			c.breach("term %d: led by %d and by %d", now.Term, other, m.ID)
		}
		c.leaders[now.Term] = m.ID
	}
}

// OnAnswer checks the result of a member's Step.
func (c *Checker) OnAnswer(m *Member, err error) {
	if forked := new(raft.Forked); errors.As(err, &forked) {
		c.breach("member %d: %v", m.ID, forked)
	}
}

// OnSync checks a disk after a write.
func (c *Checker) OnSync(m *Member) {
	before, now := c.votes[m.ID], m.Storage.hard
	if now.Term < before.Term || (now.Term == before.Term && before.Vote != 0 && now.Vote != before.Vote) {
		c.breach("member %d: state on disk went from %v to %v", m.ID, before, now)
	}
	c.votes[m.ID] = now
	c.OnStep(m)
}

// OnApply checks the entries that a member applies.
func (c *Checker) OnApply(m *Member, entries []*eraftpb.Entry) {
	for _, e := range entries {
		if next := c.next[m.ID]; next != 0 && e.Index != next {
			c.breach("member %d: applies %d, %d is next", m.ID, e.Index, next)
		}
		c.next[m.ID] = e.Index + 1
		if e.EntryType != eraftpb.EntryType_EntryNormal && e.Index > c.changed {
			c.setVoters(m.confAt(e.Index), e.Index)
		}
		if !c.Unpersisted && e.Index > m.Storage.last() {
			c.breach("member %d: applies %d, its disk ends at %d", m.ID, e.Index, m.Storage.last())
		}
		if old := c.applied[e.Index]; old == nil {
			c.applied[e.Index] = e
			c.highest = max(c.highest, e.Index)
		} else if old.Term != e.Term || !bytes.Equal(old.Data, e.Data) {
			c.breach("member %d: applies %s, another applied %s", m.ID, raft.DescribeEntry(e), raft.DescribeEntry(old))
		}
	}
}

// OnCrash forgets a member's volatile state. After the restart, entries are delivered
// again from its applied index.
func (c *Checker) OnCrash(m *Member) {
	delete(c.seen, m.ID)
	c.leases.drop(m.ID)
	c.next[m.ID] = m.applied + 1
}

// Durable checks that the members whose disks lack an applied entry cannot elect a
// leader, under the newest applied configuration.
func (c *Checker) Durable(members []*Member) {
	for index := c.highest; index > InitialIndex; index-- {
		e := c.applied[index]
		lacks := func(id uint64) uint64 {
			for _, m := range members {
				if m.ID == id && m.has(index, e) {
					return 0
				}
			}
			return 1
		}
		if c.voters.Reached(lacks) == 1 {
			c.breach("applied entry %d can be lost: too few of %v have it", index, c.voters)
		}
	}
}

// has reports whether the member's disk has the entry, or something made of it.
func (m *Member) has(index uint64, e *eraftpb.Entry) bool {
	if index <= m.Storage.index {
		return true // compacted, so it was applied
	}
	term, err := m.Storage.Term(index)
	return err == nil && e != nil && term == e.Term
}

// Elected checks all leases when a leader may have been elected.
func (c *Checker) Elected(leader *Member, members []*Member) {
	term := leader.Node.Term()
	if leader.Node.Role() != raft.Leader || c.checked >= term {
		return
	}
	c.checked = term
	for _, m := range members {
		if m.Node == nil || m.ID == leader.ID || m.Node.Term() > term {
			continue
		}
		if c.leases.runs(m.ID) {
			c.breach("member %d elected in term %d while the lease of %d runs", leader.ID, term, m.ID)
		}
		asleep := func(id uint64) uint64 {
			for _, other := range members {
				if other.ID == id && other.Node != nil && other.Node.Quiesced() &&
					other.Node.Leader() == m.ID && other.Node.Term() == m.Node.Term() {
					return 1
				}
			}
			return 0
		}
		if m.Node.QuiescentLease(asleep) == 1 {
			c.breach("member %d elected in term %d while the group of %d sleeps", leader.ID, term, m.ID)
		}
	}
}
