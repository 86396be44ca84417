package groups

import (
	"cmp"
	"encoding/binary"
	"slices"
	"time"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raft/confchange"
	"github.com/flotillakv/flotilla/raft/quorum"
	"github.com/flotillakv/flotilla/raft/tracker"
	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/tests/sim"
)

// replica is a member of a group on a store.
type replica struct {
	store   *store
	group   *group
	id      uint64
	node    *raft.Node
	region  *logstore.Region
	platter *platter
	voters  quorum.Joint

	due     bool // has to be looked at in the next round
	stopped bool // it has left its group
	touched bool // the judge has to look at it

	role  raft.RoleState
	log   shadow             // what the node has, durable or not
	hard  *eraftpb.HardState // changed, and not yet written
	lease lease

	image        *image
	durable      *image // what of it a crash leaves
	committed    []*eraftpb.Entry
	applying     bool
	reconfigured bool // by what was applied and is not durable

	proposals []proposal // by index
	reads     []read
	readNames uint64

	seenTerm, seenCommit uint64
}

// proposal waits for its entry to be applied.
type proposal struct {
	index, term uint64
	op          *op
}

// read waits for a quorum to confirm it, and then for its index to be applied.
type read struct {
	name  uint64
	index uint64 // 0: not confirmed
	op    *op
}

// startReplica starts a member from the log and the durable image.
func (s *store) startReplica(g *group, id uint64, restarted bool) error {
	r := &replica{store: s, group: g, id: id, platter: g.platter(id), lease: lease{length: s.cluster.options.lease}}
	if s.cluster.bug == BugLongLease && r.lease.length > 0 {
		r.lease.length = 1300 * time.Millisecond
	}
	r.region, _ = s.log.Region(g.id)
	r.durable = r.platter.image
	if data := r.region.State(imageMark); data != nil {
		installed, err := decodeImage(data)
		if err != nil {
			return err
		}
		if installed.index > r.durable.index {
			r.durable = installed
		}
	}
	r.image = r.durable.clone()
	r.log = r.platter.log.clone()
	if err := r.start(restarted); err != nil {
		return err
	}
	s.replicas = append(s.replicas, r)
	slices.SortFunc(s.replicas, func(a, b *replica) int { return cmp.Compare(a.group.id, b.group.id) })
	return nil
}

func (r *replica) start(restarted bool) (err error) {
	o := &r.store.cluster.options
	if r.store.cluster.bug == BugNoSilence {
		restarted = false
	}
	priority := int64(0)
	if o.priorities {
		priority = int64(sim.Mix(r.group.id, r.id) % 3)
	}
	r.node, err = raft.New(raft.Config{
		ID:            r.id,
		ElectionTicks: o.electionTicks, ElectionTicksMax: o.electionMax, HeartbeatTicks: o.heartbeatTicks,
		PreVote: o.preVote, CheckQuorum: o.checkQuorum,
		MaxMessageBytes:     o.maxMessageBytes,
		MaxInflightMessages: o.maxInflightMessages, MaxInflightBytes: o.maxInflightBytes,
		MaxUncommittedBytes: o.maxUncommitted, MaxCommittedBytes: o.maxPage,
		Applied:   r.image.index,
		Restarted: restarted,
		Priority:  priority,
		Rand:      r.store.cluster.World.Rand(forNode, r.group.id, r.id, r.store.machine.Life()),
	}, &storage{r})
	if err != nil {
		return err
	}
	r.setConf(&r.image.conf)
	r.role = raft.RoleState{Term: r.node.Term()}
	r.touch()
	return nil
}

// stop ends the replica while its store goes on. Each waiting client is told that
// nobody knows.
func (r *replica) stop() {
	r.stopped = true
	for _, p := range r.proposals {
		r.store.cluster.answer(p.op, unknown, 0)
	}
	for _, read := range r.reads {
		r.store.cluster.answer(read.op, refused, 0)
	}
	r.proposals, r.reads, r.committed = nil, nil, nil
}

func (r *replica) setConf(conf *eraftpb.ConfState) {
	config, err := confchange.Restore(conf)
	if err != nil {
		r.store.cluster.World.Fail("group %d member %d: %v", r.group.id, r.id, err)
		return
	}
	r.voters = config.Voters
	r.group.judge.onConf(r, config)
}

// touch says that something happened to the replica.
func (r *replica) touch() {
	if !r.touched {
		r.touched = true
		r.store.cluster.touched = append(r.store.cluster.touched, r)
	}
	r.due = true
	r.store.wake()
}

func (r *replica) leads() bool { return r.role.Role == raft.Leader }

// output takes everything the node wants done. It returns the messages that may
// leave now. The machine may be down afterwards.
func (r *replica) output(posts []post, j *job) []post {
	now := r.store.machine.Clock.Now()
	for r.node.HasReady() {
		rd := r.node.Ready()
		r.store.cluster.sayReady(r, &rd)
		if rd.Err != nil {
			r.store.onDiskError(errors.WithMessagef(rd.Err, "group %d member %d", r.group.id, r.id))
			return posts
		}
		if rd.Role != nil {
			r.onRole(rd.Role)
		}
		r.lease.onSent(rd.SentRound, now)
		r.lease.onConfirmed(rd.ConfirmedRound)
		r.write(&rd, j)
		for _, m := range rd.Messages {
			posts = append(posts, post{r, m})
		}
		for _, m := range rd.MessagesAfterSync {
			j.messages = append(j.messages, post{r, m})
		}
		if len(rd.Committed) > 0 {
			r.committed = append(r.committed, rd.Committed...)
			r.applySoon()
		}
		for _, state := range rd.Reads {
			r.onRead(state)
		}
	}
	r.lease.open = r.leads() && r.image.term == r.role.Term
	if r.lease.holds(now) {
		r.group.judge.onLease(r)
	}
	return posts
}

// write adds what the Ready wants durable. A commit index that moved alone waits.
func (r *replica) write(rd *raft.Ready, j *job) {
	if rd.HardState != nil {
		r.hard = rd.HardState
	}
	if !rd.MustSync {
		return
	}
	c := change{replica: r, number: rd.Number, hard: r.hard, snapshot: rd.Snapshot, entries: rd.Entries}
	if r.store.cluster.bug == BugForgetsVote && c.hard != nil {
		c.hard = &eraftpb.HardState{Term: c.hard.Term, Commit: c.hard.Commit}
	}
	r.hard = nil
	if s := rd.Snapshot; s != nil {
		r.log.begin(s.Metadata.Index, s.Metadata.Term)
		r.committed = nil // the snapshot has it all
	}
	r.log.append(rd.Entries)
	r.group.judge.onEntries(r, rd.Entries)
	j.changes = append(j.changes, c)
}

// onRole follows a change of role. Reads that were not given out never will be.
func (r *replica) onRole(role *raft.RoleState) {
	keeps := role.KeepsReads(r.role)
	r.role = *role
	r.lease.withdraw()
	r.store.cluster.World.Note(r.group.id, r.id, uint64(role.Role), role.Term, role.Leader, role.Transferee)
	if keeps {
		return
	}
	kept := r.reads[:0]
	for _, read := range r.reads {
		if read.index != 0 {
			kept = append(kept, read)
			continue
		}
		r.store.cluster.answer(read.op, refused, 0)
	}
	r.reads = kept
}

func (r *replica) onPersisted(c *change) {
	r.node.Persisted(c.number)
	if c.snapshot != nil {
		r.install(c.snapshot)
	}
	r.touch()
}

// install goes on from a snapshot, which has become durable.
func (r *replica) install(s *eraftpb.Snapshot) {
	installed, err := decodeImage(s.Data)
	if err != nil || installed.index != s.Metadata.Index {
		r.store.cluster.World.Fail("group %d member %d: a snapshot at %d: %v", r.group.id, r.id, s.Metadata.Index, err)
		return
	}
	if installed.index <= r.image.index {
		return // an older one, overtaken by a newer one in the same write
	}
	r.store.cluster.tally.Counts[sim.Snapshots]++
	r.durable, r.image = installed, installed.clone()
	r.setConf(&r.image.conf)
	r.group.judge.onImage(r)
	r.node.AppliedTo(installed.index)
	for len(r.proposals) > 0 && r.proposals[0].index <= installed.index {
		r.store.cluster.answer(r.proposals[0].op, unknown, 0)
		r.proposals = r.proposals[1:]
	}
	r.settleReads()
}

// applySoon has the committed entries applied in a while.
func (r *replica) applySoon() {
	if r.applying {
		return
	}
	r.applying = true
	delay := time.Duration(r.store.rand.IntN(1000)) * time.Microsecond
	if r.store.cluster.slowApply[r.store.machine.ID] > 0 {
		delay += time.Duration(r.store.rand.IntN(500)) * time.Millisecond
	}
	r.store.machine.After(delay, r.apply)
}

// apply applies what was committed, and answers who waited for it.
func (r *replica) apply() {
	r.applying = false
	if len(r.committed) == 0 || !r.store.machine.Effect() {
		return
	}
	entries := r.committed
	r.committed = nil
	for _, e := range entries {
		r.group.judge.onApply(r, e)
		if err := r.applyEntry(e); err != nil {
			r.store.cluster.World.Fail("group %d member %d: %v", r.group.id, r.id, err)
			return
		}
		r.settleProposal(e)
	}
	r.node.AppliedTo(r.image.index)
	r.settleReads()
	// A new configuration is made durable, so that a removed replica may go.
	if r.store.rand.IntN(100) < r.store.cluster.options.flushPercent ||
		(r.reconfigured && r.store.cluster.bug != BugDestroysEarly) {
		r.reconfigured = false
		r.flush()
	}
	r.touch()
}

func (r *replica) applyEntry(e *eraftpb.Entry) error {
	var conf *eraftpb.ConfState
	if e.EntryType != eraftpb.EntryType_EntryNormal {
		cc, err := raft.DecodeConfChange(e)
		if err != nil {
			return err
		}
		if _, err := r.node.ApplyConfChange(cc); err != nil {
			return err
		}
		after, err := confchange.After(&r.image.conf, cc)
		if err != nil {
			return err
		}
		conf = &after
	}
	c, written := r.image.apply(e, conf)
	r.group.judge.onApplied(r, e, c, written)
	if conf != nil {
		if e.Index > r.group.judge.confIndex {
			r.store.cluster.tally.Counts[sim.ConfChanges]++
		}
		r.reconfigured = true
		r.setConf(conf)
	}
	return nil
}

// flush makes the applied state durable, and has the log cut.
func (r *replica) flush() {
	r.durable = r.image.clone()
	r.platter.image = r.durable
	r.cutLog(uint64(r.store.cluster.options.compactEntries))
}

// cutLog cuts the log when that gives back so many entries.
func (r *replica) cutLog(worth uint64) {
	cut := r.durable.index
	if r.store.cluster.options.sparesFollowers && r.leads() {
		cut = min(cut, r.node.MinMatch())
	}
	if cut < r.region.FirstIndex()+worth-1 {
		return
	}
	term, err := r.region.Term(cut)
	if err != nil {
		return // a snapshot is being installed
	}
	r.store.cluster.tally.Counts[sim.Compactions]++
	r.log.compact(cut, term)
	r.store.queue = append(r.store.queue, job{changes: []change{{replica: r, compact: true, index: cut, term: term}}})
	r.store.kick()
}

// settleProposal answers the writes whose fate an entry decides: its own, those
// before it, and, since terms never fall along a log, those of earlier terms
// behind it.
func (r *replica) settleProposal(e *eraftpb.Entry) {
	for len(r.proposals) > 0 {
		p := r.proposals[0]
		if p.index > e.Index && p.term >= e.Term {
			return
		}
		r.proposals = r.proposals[1:]
		if p.index == e.Index && p.term == e.Term {
			r.store.cluster.answer(p.op, done, e.Index)
		} else {
			r.store.cluster.answer(p.op, refused, 0)
		}
	}
}

// propose has a write replicated.
func (r *replica) propose(o *op) {
	index, term, err := r.node.Propose(o.command().encode(r.store.cluster.options.payload), nil)
	if err != nil {
		r.store.cluster.answer(o, refused, 0)
		return
	}
	if r.store.cluster.bug == BugEarlyAnswer && r.image.index+3 < index {
		r.store.cluster.answer(o, done, index)
		o = nil
	}
	for len(r.proposals) > 0 && r.proposals[len(r.proposals)-1].index >= index {
		// This log was cut back behind an earlier proposal, but another may hold it.
		last := len(r.proposals) - 1
		r.store.cluster.answer(r.proposals[last].op, unknown, 0)
		r.proposals = r.proposals[:last]
	}
	r.proposals = append(r.proposals, proposal{index, term, o})
	r.touch()
}

// startRead answers a read by lease, or asks a quorum. A lease says that nobody
// else commits; what is committed, and not applied here, a follower may have
// applied and shown already.
func (r *replica) startRead(o *op) {
	behind := r.image.index < r.node.Committed() && r.store.cluster.bug != BugReadsBehind
	if !behind && r.lease.holds(r.store.machine.Clock.Now()) {
		r.store.cluster.tally.Counts[sim.LeaseReads]++
		r.group.judge.onRead(r, o)
		r.store.cluster.answer(o, done, r.image.index)
		return
	}
	r.readNames++
	o.follower = !r.leads()
	if err := r.node.FollowerRead(binary.BigEndian.AppendUint64(nil, r.readNames)); err != nil {
		r.store.cluster.answer(o, refused, 0)
		return
	}
	r.reads = append(r.reads, read{name: r.readNames, op: o})
	r.touch()
}

func (r *replica) onRead(state raft.ReadState) {
	name := binary.BigEndian.Uint64(state.Context)
	for i := range r.reads {
		if r.reads[i].name == name {
			r.reads[i].index = state.Index
		}
	}
	r.settleReads()
}

// settleReads answers the reads whose index is applied.
func (r *replica) settleReads() {
	kept := r.reads[:0]
	for _, read := range r.reads {
		if read.index == 0 || read.index > r.image.index {
			kept = append(kept, read)
			continue
		}
		if read.op.follower {
			r.store.cluster.tally.Counts[sim.FollowerReads]++
		} else {
			r.store.cluster.tally.Counts[sim.QuorumReads]++
		}
		r.group.judge.onRead(r, read.op)
		r.store.cluster.answer(read.op, done, r.image.index)
	}
	r.reads = kept
}

func (r *replica) receive(m *eraftpb.Message) {
	err := r.node.Step(m)
	var bad *raft.BadMessage
	switch {
	case err == nil:
	case errors.As(err, &bad) && !r.hasMember(m.From):
		// It has left the group, or is to join it.
	default:
		r.store.cluster.World.Fail("group %d member %d: %v", r.group.id, r.id, err)
	}
	r.touch()
}

// hasMember reports whether a peer is in the configuration.
func (r *replica) hasMember(id uint64) bool {
	return r.voters.Contains(id) || slices.Contains(r.image.conf.Learners, id)
}

// send puts a message on the network.
func (r *replica) send(m *eraftpb.Message) {
	c := r.store.cluster
	to := r.group.machineOf(m.To)
	r.group.judge.onSend(r, m)
	data, err := m.Marshal()
	if err != nil {
		c.World.Fail("group %d member %d: %v", r.group.id, r.id, err)
		return
	}
	c.sayMessage("sends", r.group, m)
	c.post(r.store, to, r.group.id, data)
	if m.MsgType == eraftpb.MessageType_MsgSnapshot {
		r.reportSnapshot(m)
	}
}

// reportSnapshot tells the node in a while what became of a snapshot: a leader that
// sends one by a stream knows.
func (r *replica) reportSnapshot(m *eraftpb.Message) {
	r.store.machine.After(time.Duration(1+r.store.rand.IntN(2000))*time.Millisecond, func() {
		if r.stopped {
			return
		}
		to := r.store.cluster.stores[r.group.machineOf(m.To)].replicaOf(r.group)
		r.node.ReportSnapshot(m.To, to != nil && to.id == m.To && to.image.index >= m.Snapshot.Metadata.Index)
		r.touch()
	})
}

// storage shows the log and the image to the node.
type storage struct{ r *replica }

var _ raft.Storage = (*storage)(nil)

func (s *storage) InitialState() (eraftpb.HardState, eraftpb.ConfState, error) {
	h := s.r.region.HardState()
	h.Commit = max(h.Commit, s.r.image.index)
	return h, s.r.image.conf, nil
}

func (s *storage) Entries(lo, hi, maxBytes uint64) ([]*eraftpb.Entry, error) {
	return s.r.region.Entries(lo, hi, maxBytes)
}

func (s *storage) Term(index uint64) (uint64, error) { return s.r.region.Term(index) }
func (s *storage) FirstIndex() (uint64, error)       { return s.r.region.FirstIndex(), nil }
func (s *storage) LastIndex() (uint64, error)        { return s.r.region.LastIndex(), nil }

func (s *storage) Snapshot(minIndex, _ uint64) (*eraftpb.Snapshot, error) {
	i := s.r.durable
	if i.index < minIndex {
		return nil, raft.ErrSnapshotTemporarilyUnavailable
	}
	conf := i.conf
	return &eraftpb.Snapshot{
		Data:     i.encode(),
		Metadata: &eraftpb.SnapshotMetadata{Index: i.index, Term: i.term, ConfState: &conf},
	}, nil
}

// atRest reports whether a leader owes nobody anything.
func (r *replica) atRest() error {
	if r.node.UncommittedBytes() != 0 {
		return errors.Errorf("%d uncommitted bytes", r.node.UncommittedBytes())
	}
	for _, p := range r.node.Status().Progress {
		if p.ID != r.id && (p.Inflight != 0 || p.State != tracker.Replicate) {
			return errors.Errorf("member %d: %d appends in flight, %v", p.ID, p.Inflight, p.State)
		}
	}
	if len(r.proposals)+len(r.reads) > 0 {
		return errors.Errorf("%d proposals and %d reads wait", len(r.proposals), len(r.reads))
	}
	return nil
}
