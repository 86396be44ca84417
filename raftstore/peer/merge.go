package peer

import (
	"encoding/binary"
	"fmt"

	"github.com/pingcap/kvproto/pkg/eraftpb"
	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"
	"github.com/pkg/errors"

	"github.com/flotillakv/flotilla/raft"
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A merge of a source into a target beside it (docs/adr/0005-region-merge.md):
//
//  1. The source's leader closes it: PrepareMerge. From the proposal on it has no
//     lease and takes nothing; every replica that applies the entry keeps its log
//     from the lowest index that all replicas have.
//  2. Every replica of the source asks the target's replica on its own store, at its
//     ticks (MergeOffer). The one that leads the target asks for the entries that
//     others may lack (MergeAnswer), gets them (CommitMerge), and proposes.
//  3. A replica of the target that applies CommitMerge waits. Its claim goes to the
//     source's replica (Claim), which appends what it lacks, as committed, applies
//     it, and then falls silent and hands over its applier.
//  4. The target's applier goes on, with the source's end and its own new shape in
//     one batch. The peer takes the descriptor, the store forgets the source.
//
// When the target has moved on from the shape in which the source may join it,
// CommitMerge can never take effect. A replica of the target that has seen this in
// its own log says so, the source's leader hears of it and opens the source again:
// RollbackMerge.

// merge is a peer's part in merges: as the source of one, and as a target.
type merge struct {
	supported bool // the Raft is a Merger

	proposed uint64                    // our PrepareMerge is under way at that index; 0: none is
	from     uint64                    // the MinIndex in it
	state    *raft_serverpb.MergeState // what has closed the region; nil while it is open
	rollback uint64                    // our RollbackMerge is under way
	claim    *apply.Claim              // the target waits for this region's applier
	ticks    int                       // since the last offer

	// news is where the log ended when this leader had applied what last changed the
	// region, or the first entry of its own term.
	barrier uint64

	commit uint64 // as the target: our CommitMerge is under way
}

// closed says that the region takes nothing.
func (m *merge) closed() bool { return m.proposed != 0 || m.state != nil }

// keeps is the index behind which the log is kept, and whether anything is.
func (m *merge) keeps() (uint64, bool) {
	switch {
	case m.state != nil:
		return m.state.MinIndex, true
	case m.proposed != 0:
		return m.from, true
	}
	return 0, false
}

// stopLeading forgets what was under way: it may be dropped, or applied.
func (m *merge) stopLeading() { m.proposed, m.rollback, m.commit = 0, 0, 0 }

// onMergeApplied forgets what was under way and has been applied, with or without
// effect.
func (p *Peer) onMergeApplied() {
	wasClosed := p.merge.closed()
	for _, underWay := range []*uint64{&p.merge.proposed, &p.merge.rollback, &p.merge.commit} {
		if *underWay <= p.appliedIndex {
			*underWay = 0
		}
	}
	if wasClosed && !p.merge.closed() {
		p.replaceView() // it was not closed after all
	}
}

// MergeOffer tells a target's replica that the source's on the same store is closed
// for it.
type MergeOffer struct {
	Source *metapb.Region
	State  *raft_serverpb.MergeState
}

// MergeAnswer is what the target's replica says to an offer.
type MergeAnswer struct {
	Commit  uint64 // of the offer's state
	Verdict MergeVerdict
}

// MergeVerdict is what the target's replica knows of a merge.
type MergeVerdict uint8

const (
	MergeLeads MergeVerdict = iota // this replica leads and takes CommitMerge
	MergeNever                     // it can never come to be
)

// CommitMerge is the command that a target's leader has asked for.
type CommitMerge struct {
	Command *raft_cmdpb.AdminRequest
	// LeadOn, without a command: this store's replica of the source lacks entries; the
	// one on that store has them.
	LeadOn uint64
}

// Claim says that the target waits for this region's applier.
type Claim struct{ Claim *apply.Claim }

// SourceLost says that the source for which this region's entries wait will not come:
// its replica on this store is gone, or lacks what it would need to join.
type SourceLost struct{ Err error }

// WantRollback says that a replica knows that the merge which closed the region at
// Commit can never come to be.
type WantRollback struct{ Commit uint64 }

func (*MergeOffer) peerMsg()  {}
func (MergeAnswer) peerMsg()  {}
func (*CommitMerge) peerMsg() {}
func (*Claim) peerMsg()       {}
func (*SourceLost) peerMsg()  {}
func (WantRollback) peerMsg() {}

// Tell passes a message on to another region's peer on this store.
type Tell struct {
	Region uint64
	Msg    Msg
}

func (*Tell) peerTask() {}

// OriginMark is the region's mark in the log store that says with which epoch this
// replica's history begins, where it does not begin with the region's: an
// EncodeOrigin value.
const OriginMark byte = 3

// EncodeOrigin makes the value of OriginMark.
func EncodeOrigin(e region.Epoch) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(nil, e.ConfVer), e.Version)
}

// DecodeOrigin reads what EncodeOrigin made; zero, "not known", when it cannot.
func DecodeOrigin(b []byte) region.Epoch {
	confVer, n := binary.Uvarint(b)
	version, m := binary.Uvarint(b[max(n, 0):])
	if n <= 0 || m <= 0 {
		return region.Epoch{}
	}
	return region.Epoch{ConfVer: confVer, Version: version}
}

// Merged: a region has taken over another one, which is no more.
type Merged struct {
	Was, Now, Source *metapb.Region
	Sequence         uint64 // of the engine's batch that says so
}

func (*Merged) lifecycle() {}

// proposePrepareMerge closes the region for a merge into its neighbour.
func (p *Peer) proposePrepareMerge(m *ProposeAdmin) error {
	if !p.merge.supported {
		return p.refusal(errUnsupported)
	}
	refuse := func(why string) error { return &region.Refused{Region: p.region.Id, Why: why} }
	target := m.Command.GetPrepareMerge().GetTarget()
	if err := apply.MayMerge(p.region, target); err != nil {
		return err
	}
	if p.appliedTerm != p.raft.Term() {
		return refuse("its leader is new and has not applied an entry of its own yet")
	}
	from, err := p.mergeFrom()
	if err != nil {
		return err
	}
	if from <= p.merge.barrier {
		// An entry that says nothing lets everybody know; then the scheduler's next
		// wish can be fulfilled.
		_, _, _ = p.raft.Propose(nil, nil) // refused: the next wish tries again
		return refuse("a replica may not know its last change yet")
	}
	index, err := p.proposeAdmin(&raft_cmdpb.AdminRequest{
		CmdType:      raft_cmdpb.AdminCmdType_PrepareMerge,
		PrepareMerge: &raft_cmdpb.PrepareMergeRequest{MinIndex: from, Target: target},
	}, m.Reply)
	if err != nil {
		return err
	}
	p.merge.proposed, p.merge.from = index, from
	p.lease.hold(index)
	p.replaceView()
	p.proposals.refuseWaiting(&region.Merging{Region: p.region.Id})
	return nil
}

// setMergeBarrier notes that the region has changed, or that a leader knows what its
// predecessors had committed. It is no source of a merge before every replica has an
// entry that was proposed after that: together with it, each has made durable that
// the change is committed. A replica that does not know it can learn it from nobody
// once the merge is done. And if the change was the split that made the target, its
// store would have no target either, which brings what is missing.
func (p *Peer) setMergeBarrier() { p.merge.barrier = p.raft.Status().LastIndex }

// mergeFrom is the lowest index that every replica has durably. What is behind it
// must travel in CommitMerge. What a replica knows to be committed would not do: it
// may have heard of that from nobody, or forgotten it.
func (p *Peer) mergeFrom() (uint64, error) {
	refuse := func(why string) (uint64, error) { return 0, &region.Refused{Region: p.region.Id, Why: why} }
	status := p.raft.Status()
	lowest := status.LastIndex
	for _, m := range status.Progress {
		if m.PendingSnapshot != 0 {
			return refuse("a replica waits for a snapshot")
		}
		lowest = min(lowest, m.Match)
	}
	if lowest+1 < max(p.log.FirstIndex(), p.gc.replicas+1) {
		return refuse("a replica lacks entries that are not kept any more")
	}
	bytes, missing := p.raft.UncommittedBytes(), uint64(0)
	if last := p.log.LastIndex(); lowest < last {
		entries, err := p.log.Entries(lowest+1, last+1, p.config.MergeBytes)
		if err != nil {
			return refuse("its log cannot be read: " + err.Error())
		}
		for _, e := range entries {
			bytes += uint64(e.Size())
		}
		missing = last - lowest - uint64(len(entries))
	}
	if bytes > p.config.MergeBytes || missing > 0 {
		return refuse("a replica lacks too much of the log")
	}
	return lowest, nil
}

// onMergePrepared: the region is closed.
func (p *Peer) onMergePrepared(c *apply.MergePrepared, out *Output) {
	p.merge.state = c.State
	p.replaceRegion(c.Region, out)
	refused := &region.Merging{Region: p.region.Id}
	p.proposals.refuseWaiting(refused)
	p.offerMerge(out)
	p.maybeRelease(out)
}

// onMergeRolledBack: the region is open again.
func (p *Peer) onMergeRolledBack(c *apply.MergeRolledBack, out *Output) {
	p.merge.state = nil
	p.replaceRegion(c.Region, out)
}

// tickMerge asks again.
func (p *Peer) tickMerge(out *Output) {
	if p.merge.state == nil {
		return
	}
	if p.merge.ticks++; p.merge.ticks >= p.config.HeartbeatTicks {
		p.offerMerge(out)
	}
}

func (p *Peer) offerMerge(out *Output) {
	p.merge.ticks = 0
	out.Tasks = append(out.Tasks, &Tell{
		Region: p.merge.state.Target.Id, Msg: &MergeOffer{Source: p.region, State: p.merge.state},
	})
}

// onMergeOffer is the target's part: it takes the source, says that it never will,
// or waits until it knows.
func (p *Peer) onMergeOffer(m *MergeOffer, out *Output) {
	answer := func(v MergeVerdict) {
		out.Tasks = append(out.Tasks, &Tell{Region: m.Source.Id, Msg: MergeAnswer{Commit: m.State.Commit, Verdict: v}})
	}
	switch {
	case m.Never(p.self.Id, p.region, p.origin, p.merge.state != nil):
		answer(MergeNever)
	case p.mayCommitMerge(m.Source, m.State):
		answer(MergeLeads)
	}
}

// Never says whether the CommitMerge for an offer can take no effect any more, by
// what the target's replica on this store is: its peer, its shape, the shape with
// which its history begins, and whether it is closed itself, or has ended so.
//
// The replica's own log must show it: it has come from the shape that the source was
// closed for to another one, entry by entry, and would have taken the source over
// on the way. One whose history begins later may have missed that.
func (m *MergeOffer) Never(self uint64, now *metapb.Region, origin region.Epoch, closed bool) bool {
	named, is := region.EpochOf(m.State.Target), region.EpochOf(now)
	if region.PeerByID(m.State.Target, self) == nil || named.Older(origin) || origin == (region.Epoch{}) {
		return false
	}
	if named == is {
		return closed || apply.CheckClaim(now, mergingState(m.Source, m.State)) != nil
	}
	return named.Older(is)
}

// mayCommitMerge says whether this peer leads and can propose CommitMerge now.
func (p *Peer) mayCommitMerge(source *metapb.Region, s *raft_serverpb.MergeState) bool {
	return p.raft.Role() == raft.Leader && p.appliedTerm == p.raft.Term() && !p.merge.closed() && p.merge.commit == 0 &&
		p.allMembersStarted() && apply.CheckClaim(p.region, mergingState(source, s)) == nil
}

// allMembersStarted says whether every member that is alive has something of the log.
// One that has not is about to be made by a split which its store has not applied:
// if the source is the region that was split, it had better apply that first.
func (p *Peer) allMembersStarted() bool {
	for _, m := range p.raft.Status().Progress {
		if m.Match == 0 && m.Silent < uint64(p.config.ElectionTicks) {
			return false
		}
	}
	return true
}

func mergingState(source *metapb.Region, s *raft_serverpb.MergeState) *raft_serverpb.RegionLocalState {
	return &raft_serverpb.RegionLocalState{State: raft_serverpb.PeerState_Merging, Region: source, MergeState: s}
}

// onMergeAnswer is the source's part: it gives what is asked for, or wants to be
// open again.
func (p *Peer) onMergeAnswer(m MergeAnswer, out *Output) {
	s := p.merge.state
	if s == nil || s.Commit != m.Commit {
		return
	}
	switch m.Verdict {
	case MergeLeads:
		out.Tasks = append(out.Tasks, &Tell{Region: s.Target.Id, Msg: p.commitMerge(s)})
	case MergeNever:
		p.wantRollback(out)
	}
}

// commitMerge is the command that takes this region over, with what other replicas
// may lack of its log.
func (p *Peer) commitMerge(s *raft_serverpb.MergeState) *CommitMerge {
	entries, err := p.entriesAfter(s.MinIndex, s.Commit)
	if err != nil {
		// This log began, or was cut, behind the lowest replica. The leader's was not.
		return &CommitMerge{LeadOn: region.PeerByID(p.region, p.raft.Leader()).GetStoreId()}
	}
	return &CommitMerge{Command: &raft_cmdpb.AdminRequest{
		CmdType: raft_cmdpb.AdminCmdType_CommitMerge,
		CommitMerge: &raft_cmdpb.CommitMergeRequest{
			SourceState: mergingState(p.region, s), Entries: entries,
		},
	}}
}

// entriesAfter are the entries of the log in (after, last].
func (p *Peer) entriesAfter(after, last uint64) (entries []*eraftpb.Entry, err error) {
	for next := after + 1; next <= last; {
		page, err := p.log.Entries(next, last+1, p.config.MaxMessageBytes)
		if err != nil {
			return nil, err
		}
		entries = append(entries, page...)
		next += uint64(len(page))
	}
	return entries, nil
}

// onCommitMerge proposes what this leader has asked for.
func (p *Peer) onCommitMerge(m *CommitMerge) {
	if m.Command == nil {
		if to := region.PeerOn(p.region, m.LeadOn); to != nil && p.raft.Role() == raft.Leader {
			_ = p.raft.TransferLeader(to.Id) // refused: the next offer asks again
		}
		return
	}
	source := m.Command.GetCommitMerge().GetSourceState()
	if !p.mayCommitMerge(source.GetRegion(), source.GetMergeState()) {
		return
	}
	if index, err := p.proposeAdmin(m.Command, nil); err == nil {
		p.merge.commit = index
	} // else: the next offer asks again
}

// wantRollback opens the region again, or tells the leader that it should be.
func (p *Peer) wantRollback(out *Output) {
	s := p.merge.state
	if p.raft.Role() == raft.Leader {
		p.proposeRollback()
		return
	}
	leader := region.PeerByID(p.region, p.raft.Leader())
	if leader == nil {
		return // the next answer comes
	}
	out.Messages = append(out.Messages, &raft_serverpb.RaftMessage{
		RegionId: p.region.Id, FromPeer: p.self, ToPeer: leader, RegionEpoch: p.region.RegionEpoch,
		ExtraMsg: &raft_serverpb.ExtraMessage{Type: raft_serverpb.ExtraMessageType_MsgWantRollbackMerge, Index: s.Commit},
	})
}

// onWantRollback hears it from another replica. One is enough.
func (p *Peer) onWantRollback(m WantRollback) {
	if p.merge.state.GetCommit() == m.Commit {
		p.proposeRollback()
	}
}

func (p *Peer) proposeRollback() {
	if p.raft.Role() != raft.Leader || p.merge.state == nil || p.merge.rollback != 0 || p.merge.claim != nil {
		return
	}
	index, err := p.proposeAdmin(&raft_cmdpb.AdminRequest{
		CmdType:       raft_cmdpb.AdminCmdType_RollbackMerge,
		RollbackMerge: &raft_cmdpb.RollbackMergeRequest{Commit: p.merge.state.Commit},
	}, nil)
	if err == nil {
		p.merge.rollback = index
	} // else: the next answer asks again
}

// onClaim: the target has committed the merge. What this log lacks of the source's
// end comes with the claim, and goes the way of any committed entry.
func (p *Peer) onClaim(m *Claim, out *Output) {
	p.merge.claim = m.Claim
	if p.fault.halted || p.fault.kept {
		p.failClaim(errors.New(p.fault.reason), out)
		return
	}
	if err := p.learn(m.Claim.State.MinIndex, m.Claim.Entries); err != nil {
		if forked := new(raft.Forked); errors.As(err, &forked) {
			p.keep(forked, out)
			return
		}
		if p.state == active {
			p.quarantine(err, out) // it had acknowledged what it now lacks
		}
		p.failClaim(err, out)
		return
	}
	p.maybeRelease(out)
}

// failClaim tells the target's replica that it waits in vain. It goes out of service
// too: it would stand still for ever, and might lead meanwhile.
func (p *Peer) failClaim(why error, out *Output) {
	out.Tasks = append(out.Tasks, &Tell{Region: p.merge.claim.Target, Msg: &SourceLost{
		Err: errors.WithMessagef(why, "region %d, which it would take over, is out of service here", p.region.Id),
	}})
}

// learn takes the entries behind an index that this log has acknowledged.
func (p *Peer) learn(after uint64, entries []*eraftpb.Entry) error {
	for cut := p.log.FirstIndex() - 1; after < cut && len(entries) > 0; after++ {
		entries = entries[1:]
	}
	if len(entries) == 0 {
		return nil
	}
	term, err := p.log.Term(after)
	if err != nil {
		return err
	}
	return p.raft.Learn(after, term, entries)
}

// maybeRelease gives the region to the target that waits for it, once it is closed
// and what was applied has been followed up. From here on this peer is silent.
func (p *Peer) maybeRelease(out *Output) {
	claim, state := p.merge.claim, p.merge.state
	if claim == nil || state.GetCommit() != claim.State.Commit || p.state == merged || p.fault.kept {
		return // it may still be closed for an earlier merge, which was rolled back
	}
	if !p.isRemoved() { // a halted peer can be removed before apply reports its PrepareMerge
		p.become(merged)
	}
	p.leaveGroup(out)
	p.Stop(&region.Merging{Region: p.region.Id}, "the region has become part of another one")
	out.Apply = append(out.Apply, &apply.Release{Region: p.region.Id, Target: claim.Target, Origin: p.origin, Damaged: p.damaged})
}

// onMerged takes the source's range.
func (p *Peer) onMerged(c *apply.Merged, sequence uint64, out *Output) {
	out.Lifecycle = append(out.Lifecycle, &Merged{Was: p.region, Now: c.Region, Source: c.Source, Sequence: sequence})
	p.estimate = estimate{}
	p.takeRegion(c.Region)
	if c.Damaged != "" {
		p.markDamaged(fmt.Sprintf("region %d, which it has taken over: %s", c.Source.Id, c.Damaged), c.Region.Peers, out)
	}
}
