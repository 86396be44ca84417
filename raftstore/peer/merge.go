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

// A merge of a source region into an adjacent target (docs/adr/0005-region-merge.md has
// the reasons):
//
//  1. The source's leader proposes PrepareMerge, after the checks in proposePrepareMerge.
//     From then on the source is closed: it has no lease and rejects requests. Each
//     replica that applies the entry keeps its log after MinIndex, up to which all
//     replicas have it.
//  2. Each source replica periodically sends a MergeOffer to the target's replica on its
//     store, so leader changes need no rule. The target's leader asks for the entries
//     after MinIndex (MergeAnswer), receives them (CommitMerge) and proposes them.
//  3. A target replica that reaches CommitMerge pauses and sends a Claim to the source
//     replica on its store. The source appends its missing entries as committed, applies
//     them, leaves its group and releases its applier. It needs no quorum for this.
//  4. The target's applier writes the source's tombstone and its own new descriptor in
//     one batch. The peer adopts the descriptor and the store drops the source. The
//     source's log is deleted once that batch is durable.
//
// CommitMerge takes effect only at the target's epoch that PrepareMerge names. A target
// replica whose own log has left that epoch answers MergeNever. One such answer is
// enough: the source's leader proposes RollbackMerge, which reopens the source.

// merge is a peer's part in merges: as the source of one, and as a target.
type merge struct {
	proposed uint64                    // our PrepareMerge is in progress at that index; 0: none is
	from     uint64                    // the MinIndex in it
	state    *raft_serverpb.MergeState // the merge that has closed the region; nil while it is open
	rollback uint64                    // our RollbackMerge is in progress
	claim    *apply.Claim              // the target waits for this region's applier
	ticks    int                       // since the last offer

	// barrier is the log's last index when this peer applied the latest change of the region,
	// or the first entry of a term. See setMergeBarrier.
	barrier uint64

	commit uint64 // as the target: our CommitMerge is in progress
}

// closed reports whether the region rejects requests because of a merge.
func (m *merge) closed() bool { return m.proposed != 0 || m.state != nil }

// keeps returns the index after which a merge needs the log, and whether one does.
func (m *merge) keeps() (uint64, bool) {
	switch {
	case m.state != nil:
		return m.state.MinIndex, true
	case m.proposed != 0:
		return m.from, true
	}
	return 0, false
}

// stopLeading forgets the proposals in flight, which may still be applied or dropped.
func (m *merge) stopLeading() { m.proposed, m.rollback, m.commit = 0, 0, 0 }

// onMergeApplied forgets the proposals that were applied, with or without effect.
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

// MergeAnswer is the target replica's response to a MergeOffer.
type MergeAnswer struct {
	Commit  uint64 // of the offer's state
	Verdict MergeVerdict
}

// MergeVerdict is the target replica's judgement of a merge.
type MergeVerdict uint8

const (
	MergeLeads MergeVerdict = iota // this replica leads and takes CommitMerge
	MergeNever                     // the merge can never commit
)

// CommitMerge is the command that a target's leader has asked for.
type CommitMerge struct {
	Command *raft_cmdpb.AdminRequest
	// LeadOn, without a command: this store's replica of the source lacks entries; the
	// one on that store has them.
	LeadOn uint64
}

// Claim reports that the target waits for this region's applier.
type Claim struct{ Claim *apply.Claim }

// SourceLost reports that the source for which this region's entries wait will not come:
// its replica on this store is gone, or lacks entries that the merge needs.
type SourceLost struct{ Err error }

// WantRollback reports that a replica knows that the merge which closed the region at
// Commit can never commit.
type WantRollback struct{ Commit uint64 }

func (*MergeOffer) peerMsg()  {}
func (MergeAnswer) peerMsg()  {}
func (*CommitMerge) peerMsg() {}
func (*Claim) peerMsg()       {}
func (*SourceLost) peerMsg()  {}
func (WantRollback) peerMsg() {}

// Tell sends a message to another region's peer on this store.
type Tell struct {
	Region uint64
	Msg    Msg
}

func (*Tell) peerTask() {}

// OriginMark is the log store mark that holds the epoch at which this replica's history
// begins, if that differs from the region's first epoch. See EncodeOrigin.
const OriginMark byte = 3

// EncodeOrigin makes the value of OriginMark.
func EncodeOrigin(e region.Epoch) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(nil, e.ConfVer), e.Version)
}

// DecodeOrigin decodes the value of OriginMark. It returns zero, meaning unknown, for an
// invalid value.
func DecodeOrigin(b []byte) region.Epoch {
	confVer, n := binary.Uvarint(b)
	version, m := binary.Uvarint(b[max(n, 0):])
	if n <= 0 || m <= 0 {
		return region.Epoch{}
	}
	return region.Epoch{ConfVer: confVer, Version: version}
}

// Merged reports that a region has taken over another one, which no longer exists.
type Merged struct {
	Was, Now, Source *metapb.Region
	Sequence         uint64 // of the engine's batch that records the merge
}

func (*Merged) lifecycle() {}

// proposePrepareMerge closes the region for a merge into its neighbour.
func (p *Peer) proposePrepareMerge(m *ProposeAdmin) error {
	if !p.can.merge {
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
		// An empty entry spreads the commit index, so that the next request can succeed.
		_, _, _ = p.raft.Propose(nil, nil) // on an error the next request tries again
		return refuse("a replica may not know the region's latest change yet; retry")
	}
	index, err := p.proposeAdmin(&raft_cmdpb.AdminRequest{
		CmdType:      raft_cmdpb.AdminCmdType_PrepareMerge,
		PrepareMerge: &raft_cmdpb.PrepareMergeRequest{MinIndex: from, Target: target},
	}, m.Reply)
	if err != nil {
		return err
	}
	p.merge.proposed, p.merge.from = index, from
	p.lease.Hold(index)
	p.replaceView()
	p.proposals.refuseWaiting(&region.Merging{Region: p.region.Id})
	return nil
}

// setMergeBarrier is called when the region changes or a new term's first entry is
// applied. The region cannot be a merge source until every replica has a later entry, and
// so has durably recorded the change as committed. After the merge no leader is left to
// report that commit. If the change is the split that created the target, the replica's
// store would also lack the target, which supplies the missing entries.
func (p *Peer) setMergeBarrier() { p.merge.barrier = p.raft.Status().LastIndex }

// mergeFrom returns the index up to which every replica has the log durably. CommitMerge
// must carry the entries after it. Commit indexes would not do: a replica may never have
// received one, or may have lost it in a crash.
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
		return refuse("a replica lacks entries that were compacted")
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

// onMergePrepared closes the region.
func (p *Peer) onMergePrepared(c *apply.MergePrepared, out *Output) {
	p.merge.state = c.State
	p.replaceRegion(c.Region, out)
	refused := &region.Merging{Region: p.region.Id}
	p.proposals.refuseWaiting(refused)
	p.offerMerge(out)
	p.maybeRelease(out)
}

// onMergeRolledBack reopens the region.
func (p *Peer) onMergeRolledBack(c *apply.MergeRolledBack, out *Output) {
	p.merge.state = nil
	p.replaceRegion(c.Region, out)
}

// tickMerge repeats the offer once a heartbeat interval.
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

// onMergeOffer runs on the target. It accepts the offer, rejects it permanently, or does
// not answer yet.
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

// Never reports whether the offered merge can no longer commit. The arguments describe
// the target's replica on this store: its peer id, its descriptor, the epoch at which its
// history begins, and whether it is, or ended as, a closed source itself.
//
// The proof must come from the replica's own log: a replica that left the named epoch
// entry by entry would have applied CommitMerge on the way. A replica whose history
// begins later may have skipped that entry.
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

// mayCommitMerge reports whether this peer leads and can propose CommitMerge now.
func (p *Peer) mayCommitMerge(source *metapb.Region, s *raft_serverpb.MergeState) bool {
	return p.raft.Role() == raft.Leader && p.appliedTerm == p.raft.Term() && !p.merge.closed() && p.merge.commit == 0 &&
		p.allMembersStarted() && apply.CheckClaim(p.region, mergingState(source, s)) == nil
}

// allMembersStarted reports whether every member has acknowledged an entry or is down.
// Any other member may wait for its store to apply the split that creates it. If the
// source is the split's parent, it should apply the split first.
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

// onMergeAnswer runs on the source. It sends the CommitMerge command or asks for a rollback.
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

// commitMerge returns the command that takes this region over, with the entries that
// other replicas may lack.
func (p *Peer) commitMerge(s *raft_serverpb.MergeState) *CommitMerge {
	entries, err := p.entriesAfter(s.MinIndex, s.Commit)
	if err != nil {
		// This log begins after MinIndex. The leader's does not.
		return &CommitMerge{LeadOn: region.PeerByID(p.region, p.raft.Leader()).GetStoreId()}
	}
	return &CommitMerge{Command: &raft_cmdpb.AdminRequest{
		CmdType: raft_cmdpb.AdminCmdType_CommitMerge,
		CommitMerge: &raft_cmdpb.CommitMergeRequest{
			SourceState: mergingState(p.region, s), Entries: entries,
		},
	}}
}

// entriesAfter returns the entries of the log in (after, last].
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

// onCommitMerge proposes the command that this leader has asked for.
func (p *Peer) onCommitMerge(m *CommitMerge) {
	if m.Command == nil {
		if to := region.PeerOn(p.region, m.LeadOn); to != nil && p.raft.Role() == raft.Leader {
			_ = p.raft.TransferLeader(to.Id) // rejected: the next offer asks again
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

// onWantRollback handles another replica's request for a rollback. One request is enough.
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

// onClaim runs on the source when the target has committed the merge. The claim carries
// the entries that this log may lack.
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
			p.quarantine(err, out) // its log lacks acknowledged entries
		}
		p.failClaim(err, out)
		return
	}
	p.maybeRelease(out)
}

// failClaim reports to the target's replica that the source is lost. That replica is
// quarantined too: it could never apply again, but might become leader.
func (p *Peer) failClaim(why error, out *Output) {
	out.Tasks = append(out.Tasks, &Tell{Region: p.merge.claim.Target, Msg: &SourceLost{
		Err: errors.WithMessagef(why, "region %d, which it would take over, is quarantined on this store", p.region.Id),
	}})
}

// learn appends committed entries after an index that this log has acknowledged.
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

// maybeRelease releases the applier to the waiting target once the peer has handled all
// applied changes up to PrepareMerge. The peer then leaves its group.
func (p *Peer) maybeRelease(out *Output) {
	claim, state := p.merge.claim, p.merge.state
	if claim == nil || state.GetCommit() != claim.State.Commit || p.state == merged || p.fault.kept {
		return // it may still be closed for an earlier merge, which was rolled back
	}
	if !p.isRemoved() { // a halted peer can be removed before apply reports its PrepareMerge
		p.become(merged)
	}
	p.leaveGroup(out)
	p.releaseArrived(out)
	p.Stop(&region.Merging{Region: p.region.Id}, "the region was merged into another")
	out.Apply = append(out.Apply, &apply.Release{Region: p.region.Id, Target: claim.Target, Origin: p.origin, Damaged: p.damaged})
}

// onMerged takes the source's range.
func (p *Peer) onMerged(c *apply.Merged, sequence uint64, out *Output) {
	out.Lifecycle = append(out.Lifecycle, &Merged{Was: p.region, Now: c.Region, Source: c.Source, Sequence: sequence})
	p.takeRegion(c.Region)
	if c.Damaged != "" {
		p.markDamaged(fmt.Sprintf("region %d, which it has taken over: %s", c.Source.Id, c.Damaged), c.Region.Peers, out)
	}
}
