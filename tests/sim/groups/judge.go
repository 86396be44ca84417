package groups

import (
	"slices"
	"sort"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raft/tracker"
	"github.com/flotillakv/flotilla/tests/sim"
)

// judge knows what was promised in one group, and holds it against what happens.
type judge struct {
	group *group

	leaders map[uint64]uint64 // term to member
	places  map[place]past
	// committed[i] is the term of the committed entry initialIndex+1+i.
	committed []uint64
	chains    []uint64 // of the images after those entries, 0 while nobody has applied it

	// The newest configuration that anybody has applied, and whom it has left behind.
	conf      tracker.Config
	confIndex uint64
	left      map[uint64]bool

	// floor is the index that every read which begins now must see.
	floor    uint64
	versions [registers][]version

	// history is what clients have seen, without any help of indices.
	history [registers]*sim.Register
}

// place is where an entry is.
type place struct{ index, term uint64 }

// past is what must be the same wherever an entry is: itself and, with that of
// the entry before it, everything before.
type past struct{ hash, termBefore uint64 }

// version is a write that was applied.
type version struct{ index, id uint64 }

func newJudge(g *group) *judge {
	j := &judge{group: g, leaders: map[uint64]uint64{}, places: map[place]past{}, left: map[uint64]bool{}, floor: initialIndex}
	for i := range j.history {
		j.history[i] = sim.NewRegister()
	}
	return j
}

func (j *judge) breach(r *replica, format string, args ...any) {
	args = append([]any{j.group.id, r.id, r.store.machine.ID}, args...)
	j.group.cluster.World.Fail("group %d member %d on machine %d: "+format, args...)
}

// last is the last committed index.
func (j *judge) last() uint64 { return initialIndex + uint64(len(j.committed)) }

func (j *judge) committedTerm(index uint64) uint64 {
	if index <= initialIndex {
		return initialTerm
	}
	return j.committed[index-initialIndex-1]
}

// observe looks at a member to which something has happened.
func (j *judge) observe(r *replica) {
	term, commit := r.node.Term(), r.node.Committed()
	if term < r.seenTerm || commit < r.seenCommit {
		j.breach(r, "term %d commit %d fell to term %d commit %d", r.seenTerm, r.seenCommit, term, commit)
	}
	moved := commit > r.seenCommit
	r.seenTerm, r.seenCommit = term, commit
	if r.node.Role() == raft.Leader {
		j.onLeader(r, term)
	}
	if moved {
		j.onCommit(r, commit)
	}
}

// onLeader: election safety and leader completeness.
func (j *judge) onLeader(r *replica, term uint64) {
	if other, known := j.leaders[term]; known {
		if other != r.id {
			j.breach(r, "leads term %d, which member %d has led", term, other)
		}
		return
	}
	j.leaders[term] = r.id
	j.group.cluster.tally.Counts[sim.Elections]++
	before := sort.Search(len(j.committed), func(i int) bool { return j.committed[i] >= term })
	index := initialIndex + uint64(before)
	if want := j.committedTerm(index); !r.log.has(index, want) {
		got, _ := r.log.term(index)
		j.breach(r, "leads term %d with a log up to %d, and at %d an entry of term %d; one of term %d was committed there",
			term, r.log.last(), index, got, want)
	}
}

// onCommit: a committed entry is on a majority of disks, and the same for all.
func (j *judge) onCommit(r *replica, commit uint64) {
	if commit <= j.last() {
		// A follower may not have shown yet what it was just sent; onApply looks at it.
		if term, ok := r.log.term(commit); ok && term != j.committedTerm(commit) && r.node.Role() == raft.Leader {
			j.breach(r, "commits %d with term %d, it was committed with term %d", commit, term, j.committedTerm(commit))
		}
		return
	}
	for index := j.last() + 1; index <= commit; index++ {
		term, ok := r.log.term(index)
		if !ok {
			j.breach(r, "commits %d, its log is (%d, %d]", index, r.log.base, r.log.last())
			return
		}
		j.committed = append(j.committed, term)
		j.chains = append(j.chains, 0)
		j.group.cluster.tally.Counts[sim.Commits]++
	}
	j.requireMajority(r, commit)
	for _, other := range j.group.running() {
		if other != r && other.lease.holds(other.store.machine.Clock.Now()) && r.node.Role() == raft.Leader {
			j.breach(r, "commits %d in term %d while member %d may answer reads alone in term %d", commit, r.node.Term(), other.id, other.role.Term)
		}
	}
}

// requireMajority: what is committed is on a majority of disks.
func (j *judge) requireMajority(r *replica, index uint64) {
	term := j.committedTerm(index)
	reached := r.voters.Reached(func(id uint64) uint64 {
		if j.group.platter(id).log.has(index, term) {
			return index
		}
		return 0
	})
	if reached < index {
		j.breach(r, "entry %d of term %d is committed, and not on a majority of the disks of %v", index, term, r.voters.IDs())
	}
}

// requireKept: those who lack what is committed can elect nobody.
func (j *judge) requireKept(r *replica, index uint64) {
	term := j.committedTerm(index)
	lacking := j.conf.Voters.Reached(func(id uint64) uint64 {
		if j.group.platter(id).log.has(index, term) {
			return 0
		}
		return 1
	})
	if lacking == 1 {
		j.breach(r, "entry %d of term %d is committed, and too few of %v keep it", index, term, j.conf.Voters.IDs())
	}
}

// onConf follows the newest configuration.
func (j *judge) onConf(r *replica, config tracker.Config) {
	if r.image.index <= j.confIndex {
		return
	}
	for _, id := range append(j.conf.Voters.IDs(), j.conf.Learners...) {
		if !config.Voters.Contains(id) && !slices.Contains(config.Learners, id) {
			j.left[id] = true
			if p := j.group.platter(id); !p.begun {
				p.destroyed = true // it has never been, and never will
			}
		}
	}
	j.conf, j.confIndex = config, r.image.index
}

// confIsDurable reports whether a quorum of the newest configuration knows it even
// after a power cut.
func (j *judge) confIsDurable() bool {
	return j.conf.Voters.Reached(func(id uint64) uint64 { return j.group.platter(id).knows() }) >= j.confIndex
}

// has reports whether a peer is in the newest configuration.
func (j *judge) has(id uint64) bool {
	return j.conf.Voters.Contains(id) || slices.Contains(j.conf.Learners, id)
}

// onEntries: log matching.
func (j *judge) onEntries(r *replica, entries []*eraftpb.Entry) {
	for _, e := range entries {
		before, _ := r.log.term(e.Index - 1)
		at, is := place{e.Index, e.Term}, past{hashOf(e.Data), before}
		if was, known := j.places[at]; !known {
			j.places[at] = is
		} else if was != is {
			j.breach(r, "entry %d of term %d follows term %d here and %d elsewhere, or is another", e.Index, e.Term, is.termBefore, was.termBefore)
		}
	}
}

// onDurable looks at a disk that is about to take a change.
func (j *judge) onDurable(c *change, p *platter) {
	if h := c.hard; h != nil && (h.Term < p.hard.Term || h.Term == p.hard.Term && p.hard.Vote != 0 && h.Vote != p.hard.Vote) {
		j.breach(c.replica, "the state on disk goes from %v to %v", p.hard, *h)
	}
	if len(c.entries) > 0 && c.snapshot == nil && c.entries[0].Index <= min(p.log.last(), j.last()) {
		j.onOverwrite(c, p)
	}
}

// onOverwrite: a copy of something committed may go only while a majority keeps it.
func (j *judge) onOverwrite(c *change, p *platter) {
	first, last := c.entries[0].Index, min(p.log.last(), j.last())
	var lost []uint64
	for index := first; index <= last; index++ {
		if p.log.has(index, j.committedTerm(index)) {
			lost = append(lost, index)
		}
	}
	if len(lost) == 0 {
		return
	}
	after := *p
	after.log = p.log.clone()
	after.apply(c)
	whole := *p
	*p = after
	for _, index := range lost {
		j.requireKept(c.replica, index)
	}
	*p = whole
}

// onSend: what a message vouches for is durable when it leaves. A later term on
// the disk has taken back what an earlier one said.
func (j *judge) onSend(r *replica, m *eraftpb.Message) {
	j.onWord(r, m)
	p := r.platter
	if p.hard.Term > m.Term {
		return
	}
	same := p.hard.Term == m.Term
	switch m.MsgType {
	case eraftpb.MessageType_MsgRequestVoteResponse:
		if !m.Reject && !(same && p.hard.Vote == m.To) {
			j.breach(r, "sends its vote of term %d to %d, its disk has %v", m.Term, m.To, p.hard)
		}
	case eraftpb.MessageType_MsgRequestVote:
		if !(same && p.hard.Vote == r.id) {
			j.breach(r, "asks for votes in term %d, its disk has %v", m.Term, p.hard)
		}
	case eraftpb.MessageType_MsgAppendResponse:
		if !m.Reject && p.log.last() < m.Index {
			j.breach(r, "accepts entries up to %d, its disk has them up to %d", m.Index, p.log.last())
		}
	}
}

// onWord: a replica that has answered a round on which a running lease stands neither
// votes nor campaigns. Two leases that overlap need more to go wrong; this is
// where it begins.
func (j *judge) onWord(r *replica, m *eraftpb.Message) {
	switch m.MsgType {
	case eraftpb.MessageType_MsgHeartbeatResponse:
		if round, ok := raft.DecodeRound(m.Context); ok && round > 0 {
			p := j.group.promise(r.id)
			if p.leader != m.To || p.term != m.Term {
				*p = promise{leader: m.To, term: m.Term}
			}
			p.round = max(p.round, round)
		}
		return
	case eraftpb.MessageType_MsgRequestVote, eraftpb.MessageType_MsgRequestPreVote:
	case eraftpb.MessageType_MsgRequestVoteResponse, eraftpb.MessageType_MsgRequestPreVoteResponse:
		if m.Reject {
			return
		}
	default:
		return
	}
	p := j.group.promise(r.id)
	if p.leader == 0 || p.leader == m.To || m.Term <= p.term {
		return // nothing was promised, or a word of old that a sync has held up
	}
	leader := j.group.replica(p.leader)
	if leader != nil && leader.role.Term == p.term && leader.lease.round <= p.round && leader.lease.holds(leader.store.machine.Clock.Now()) {
		j.breach(r, "sends %s while member %d has a lease on round %d, which it has answered", raft.DescribeMessage(m), p.leader, leader.lease.round)
	}
}

// onApply looks at an entry that is about to be applied.
func (j *judge) onApply(r *replica, e *eraftpb.Entry) {
	switch {
	case e.Index != r.image.index+1:
		j.breach(r, "applies %d after %d", e.Index, r.image.index)
	case e.Index > j.last():
		j.breach(r, "applies %d, committed is %d", e.Index, j.last())
	case e.Term != j.committedTerm(e.Index):
		j.breach(r, "applies %d of term %d, it was committed with term %d", e.Index, e.Term, j.committedTerm(e.Index))
	case !r.platter.log.has(e.Index, e.Term):
		j.breach(r, "applies %d of term %d, which its own disk does not have", e.Index, e.Term)
	}
}

// onApplied looks at the image after an entry, and at the command in it.
func (j *judge) onApplied(r *replica, e *eraftpb.Entry, c command, written bool) {
	if !j.onImage(r) || !written {
		return
	}
	o := j.group.op(c.id)
	switch {
	case o == nil:
		j.breach(r, "applies a command %d that nobody has given", c.id)
		return
	case o.result == refused:
		j.breach(r, "applies write %d at %d, which was refused", c.id, e.Index)
	case o.appliedAt != 0 && o.appliedAt != e.Index:
		j.breach(r, "applies write %d at %d, it is at %d already", c.id, e.Index, o.appliedAt)
	}
	if o.appliedAt == 0 {
		o.appliedAt = e.Index
		j.versions[c.register] = append(j.versions[c.register], version{e.Index, c.id})
	}
}

// onImage holds an image against those of the others at that index. It says
// whether it may be believed.
func (j *judge) onImage(r *replica) bool {
	i := r.image
	if i.index <= initialIndex {
		return true
	}
	if i.index > j.last() {
		j.breach(r, "has an image of %d, committed is %d", i.index, j.last())
		return false
	}
	known := &j.chains[i.index-initialIndex-1]
	if *known == 0 {
		*known = i.chain
		j.group.cluster.tally.Counts[sim.Applied]++
	}
	if *known != i.chain {
		j.breach(r, "has applied other commands up to %d than others", i.index)
		return false
	}
	return true
}

// onBegin: an operation reaches its machine.
func (j *judge) onBegin(o *op) {
	o.floor = j.floor
	if o.write {
		j.history[o.register].Write(o.id)
	} else {
		o.began = j.history[o.register].Begin()
	}
}

func (j *judge) onRefused(o *op) {
	if o.write {
		j.history[o.register].Refused(o.id)
	}
}

// onRead: a read shows the registers as of the index it claims, and that is not
// older than anything answered before it began.
func (j *judge) onRead(r *replica, o *op) {
	if r.image.index < o.floor {
		j.breach(r, "a stale read: as of %d, and %d was seen before it began", r.image.index, o.floor)
	}
	j.history[o.register].Read(r.image.registers[o.register], o.began)
	if got, want := r.image.registers[o.register], j.value(o.register, r.image.index); got != want {
		j.breach(r, "register %d as of %d is write %d and reads as %d", o.register, r.image.index, want, got)
	}
}

// value of a register as of an index.
func (j *judge) value(register byte, index uint64) uint64 {
	all := j.versions[register]
	n := sort.Search(len(all), func(i int) bool { return all[i].index > index })
	if n == 0 {
		return 0
	}
	return all[n-1].id
}

// onAnswer: what was answered raises the floor for everybody.
func (j *judge) onAnswer(o *op, index uint64) {
	if o.write && index <= o.floor {
		j.group.cluster.World.Fail("group %d: write %d was answered at %d, and %d was seen before it began", j.group.id, o.id, index, o.floor)
	}
	j.floor = max(j.floor, index)
	if o.write {
		j.history[o.register].Wrote(o.id)
	}
}

// explained reports whether what clients have seen is what registers do.
func (j *judge) explained() error {
	for i, register := range j.history {
		if err := register.Err(); err != nil {
			return errors.WithMessagef(err, "register %d", i)
		}
	}
	return nil
}

// onLease: two leases never overlap. It is enough to look when one begins or
// grows, since a lease that has ended needs that to hold again.
func (j *judge) onLease(r *replica) {
	for _, other := range j.group.running() {
		if other != r && other.lease.holds(other.store.machine.Clock.Now()) {
			j.breach(r, "has a lease in term %d while member %d has one in term %d", r.role.Term, other.id, other.role.Term)
		}
	}
}
