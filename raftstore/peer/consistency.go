package peer

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/pingcap/kvproto/pkg/metapb"
	"github.com/pingcap/kvproto/pkg/raft_cmdpb"
	"github.com/pingcap/kvproto/pkg/raft_serverpb"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A consistency check compares the rows of a region's replicas:
//
//  1. The store asks the leader (CheckConsistency), which proposes ComputeHash.
//  2. Every replica takes a view as of that entry and has it hashed in the background
//     (Hashed). A row that cannot be read makes a hash that equals none.
//  3. Each replica sends a HashReport. The leader ignores reports that it has not asked for.
//  4. When a quorum of voters has reported one hash, the leader proposes it (VerifyHash).
//     If all have reported and no hash has a quorum, it proposes an empty hash.
//  5. A replica that differs from the quorum stops serving (markDamaged), is reported as
//     quarantined, and is replaced. A leader that differs stops at step 4 and transfers
//     leadership to a member of the quorum. Without a quorum all replicas stay, and the
//     region is reported as inconsistent.
//
// A change of the region cancels the check, so the quorum of step 4 is still one in step
// 5. A crash or a leader change may also end the check without a verdict; the next check
// finds the same difference. Entries that are applied again after a crash are hashed
// again.

// DamageMark is the log store mark that records why a replica's rows are wrong.
const DamageMark byte = 5

// HashReportType is the type of the message that reports a replica's hash to its leader:
// the index is the entry's, the hash is the message's extra context. Index 0 asks for a
// check.
const HashReportType raft_serverpb.ExtraMessageType = 1001

// CheckConsistency asks a leader to have the replicas compared, unless that is in progress.
type CheckConsistency struct{}

// Hashed carries the hash of this replica's rows at Index. Hash is empty if they cannot
// be read.
type Hashed struct {
	Index uint64
	Hash  []byte
}

// HashReport carries another replica's hash.
type HashReport struct {
	Peer, Index uint64
	Hash        []byte
}

func (CheckConsistency) peerMsg() {}
func (*Hashed) peerMsg()          {}
func (*HashReport) peerMsg()      {}

// Checked is the end of a check, as one replica sees it.
type Checked struct {
	Region  uint64
	Verdict Verdict
	Found   string // the hash of each store
}

// Verdict of a check.
type Verdict uint8

// The verdicts.
const (
	CheckUndone  Verdict = iota // the check ended without a verdict
	HoldsTheSame                // as a quorum
	HoldsAnother                // than a quorum: this replica is quarantined
	NoMajority                  // no quorum holds the same
)

// consistency is a peer's state of a check.
type consistency struct {
	index   uint64 // the entry that own and verdict refer to
	own     *HashReport
	verdict []byte

	said  int // how often own was sent to the leader
	ticks int // since then, or, at the leader, since it asked

	since uint64 // rows as of earlier entries were replaced by a snapshot

	// Of the leader that asked:
	asked   uint64         // the entry; 0: none
	of      *metapb.Region // as it was then
	reports []*HashReport
}

// consistencyAt returns the state of the check at index, or nil if that check is obsolete.
func (p *Peer) consistencyAt(index uint64) *consistency {
	if p.consistency == nil {
		p.consistency = &consistency{}
	}
	c := p.consistency
	if index < c.index || index < c.since {
		return nil
	}
	if index > c.index {
		c.index, c.own, c.verdict, c.said = index, nil, nil, 0
	}
	return c
}

// onCheckConsistency begins a check (1).
func (p *Peer) onCheckConsistency(out *Output) {
	if p.checks() {
		return
	}
	if !p.leads() || p.damaged != "" || region.Joint(p.region) || p.merge.closed() {
		p.checked(CheckUndone, "", out)
		return
	}
	index, err := p.proposeAdmin(&raft_cmdpb.AdminRequest{
		CmdType: raft_cmdpb.AdminCmdType_ComputeHash, ComputeHash: &raft_cmdpb.ComputeHashRequest{},
	}, nil)
	if err != nil {
		p.checked(CheckUndone, "", out)
		return
	}
	if p.consistency == nil {
		p.consistency = &consistency{}
	}
	p.consistency.asked, p.consistency.of, p.consistency.ticks = index, p.region, 0
}

// checks reports whether this leader's check is in progress.
func (p *Peer) checks() bool { return p.consistency != nil && p.consistency.asked != 0 }

// reportTimes is how often a replica sends its hash, an election time-out apart, until it
// receives the verdict: messages may be lost.
const reportTimes = 5

// tickCheck repeats a replica's report and enforces the leader's time limit.
func (p *Peer) tickCheck(out *Output) {
	c := p.consistency
	if c == nil {
		return
	}
	c.ticks++
	last := c.ticks >= p.config.CheckTicks
	switch {
	case p.checks():
		if p.judge(last, out); last {
			p.dropCheck(out)
		}
	case c.own != nil && c.said < reportTimes && c.ticks >= p.config.ElectionTicks:
		p.reportHash(out)
	}
}

// reportHash sends this replica's hash to the leader.
func (p *Peer) reportHash(out *Output) {
	c, leader := p.consistency, region.PeerByID(p.region, p.raft.Leader())
	c.said, c.ticks = c.said+1, 0
	if leader == nil || leader.Id == p.self.Id {
		return
	}
	report := p.address(leader)
	report.ExtraMsg = &raft_serverpb.ExtraMessage{Type: HashReportType, Index: c.own.Index}
	report.ExtraCtx = c.own.Hash
	out.Messages = append(out.Messages, report)
}

// dropCheck ends this leader's check without a verdict.
func (p *Peer) dropCheck(out *Output) {
	if c := p.consistency; p.checks() {
		c.asked, c.of, c.reports = 0, nil, nil
		p.checked(CheckUndone, "", out)
	}
}

func (p *Peer) checked(v Verdict, found string, out *Output) {
	out.Checked = append(out.Checked, Checked{Region: p.region.Id, Verdict: v, Found: found})
}

// onHashed records this replica's hash and reports it (3). A replica that is known to be
// damaged reports an empty hash.
func (p *Peer) onHashed(m *Hashed, out *Output) {
	c := p.consistencyAt(m.Index)
	if c == nil {
		return
	}
	c.own = &HashReport{Peer: p.self.Id, Index: m.Index, Hash: m.Hash}
	if p.damaged != "" {
		c.own.Hash = nil
	}
	switch {
	case c.verdict != nil:
		p.compare(out)
	case p.checks():
		p.onHashReport(c.own, out)
	default:
		p.reportHash(out)
	}
}

// onHashReport counts a report, if this leader has asked for it.
func (p *Peer) onHashReport(m *HashReport, out *Output) {
	c := p.consistency
	from := region.PeerByID(p.region, m.Peer)
	if !p.checks() || c.asked != m.Index || from == nil || from.Role != metapb.PeerRole_Voter {
		return
	}
	for _, r := range c.reports {
		if r.Peer == m.Peer {
			return
		}
	}
	c.reports = append(c.reports, m)
	p.judge(false, out)
}

// judge proposes the verdict when it is certain (4). With last there will be no
// more reports.
func (p *Peer) judge(last bool, out *Output) {
	c := p.consistency
	if !p.checks() {
		return
	}
	if c.of != p.region || p.merge.closed() {
		p.dropCheck(out)
		return
	}
	voters := 0
	for _, m := range p.region.Peers {
		if m.Role == metapb.PeerRole_Voter {
			voters++
		}
	}
	hash := c.heldBy(voters/2 + 1)
	if hash == nil && len(c.reports) < voters && (!last || !c.differ()) {
		return
	}
	asked, found := c.asked, p.found()
	_, err := p.proposeAdmin(&raft_cmdpb.AdminRequest{
		CmdType:    raft_cmdpb.AdminCmdType_VerifyHash,
		VerifyHash: &raft_cmdpb.VerifyHashRequest{Index: asked, Hash: hash, Context: []byte(found)},
	}, nil)
	if err != nil {
		return // the next tick tries again
	}
	holders := c.holders(hash)
	c.asked, c.of, c.reports = 0, nil, nil
	if c.own != nil && c.own.Index == asked && hash != nil && !bytes.Equal(c.own.Hash, hash) {
		p.markDamaged(found, holders, out)
	}
}

// heldBy returns the hash that quorum replicas have reported, nil if there is none. Rows
// that cannot be read are not the same as any others.
func (c *consistency) heldBy(quorum int) []byte {
	for _, r := range c.reports {
		if len(r.Hash) > 0 && len(c.holders(r.Hash)) >= quorum {
			return r.Hash
		}
	}
	return nil
}

func (c *consistency) holders(hash []byte) (peers []*metapb.Peer) {
	for _, r := range c.reports {
		if bytes.Equal(r.Hash, hash) {
			peers = append(peers, &metapb.Peer{Id: r.Peer})
		}
	}
	return peers
}

// differ reports whether the reports disagree.
func (c *consistency) differ() bool {
	return len(c.reports) > 0 && (len(c.reports[0].Hash) == 0 || len(c.holders(c.reports[0].Hash)) < len(c.reports))
}

// found describes each store's hash.
func (p *Peer) found() string {
	var found []string
	for _, r := range p.consistency.reports {
		what := "damaged rows"
		if len(r.Hash) > 0 {
			what = fmt.Sprintf("%x", r.Hash[:min(4, len(r.Hash))])
		}
		found = append(found, fmt.Sprintf("store %d: %s", region.PeerByID(p.region, r.Peer).GetStoreId(), what))
	}
	return fmt.Sprintf("as of entry %d, %s", p.consistency.asked, strings.Join(found, ", "))
}

// onHashVerified handles the verdict (5).
func (p *Peer) onHashVerified(v *apply.HashVerified, out *Output) {
	if p.fault.reason != "" {
		return
	}
	p.published.inconsistent.Store(len(v.Hash) == 0)
	if len(v.Hash) == 0 {
		p.checked(NoMajority, v.Found, out)
		return
	}
	if c := p.consistencyAt(v.Index); c != nil {
		c.verdict = v.Hash
		p.compare(out)
	}
}

// compare checks this replica's hash against the verdict, once both are known.
func (p *Peer) compare(out *Output) {
	c := p.consistency
	if c.own == nil || c.verdict == nil {
		return
	}
	same := bytes.Equal(c.own.Hash, c.verdict)
	if c.asked == 0 {
		p.consistency = nil
	}
	if same {
		p.checked(HoldsTheSame, "", out)
		return
	}
	p.markDamaged(fmt.Sprintf("as of entry %d, a quorum holds %x", c.index, c.verdict[:min(4, len(c.verdict))]), p.region.Peers, out)
}

// RowsDiffer reports that a replica's rows differ from a quorum's.
type RowsDiffer struct{ Found string }

func (e *RowsDiffer) Error() string {
	return "its rows are not those of the other replicas: " + e.Found
}

// markDamaged stops this peer from serving, because its rows differ from a quorum's. Its
// log is intact, so it stays active: it replicates, votes and applies. It transfers
// leadership whenever it leads.
func (p *Peer) markDamaged(why string, preferred []*metapb.Peer, out *Output) {
	if p.damaged != "" || p.fault.reason != "" {
		return
	}
	err := &RowsDiffer{why}
	p.damaged = err.Error()
	out.Group.SetState(p.region.Id, DamageMark, []byte(p.damaged))
	out.Quarantined = append(out.Quarantined, Rejection{Region: p.region.Id, Err: err})
	p.checked(HoldsAnother, "", out)
	p.lease.Open = false
	p.replaceView()
	p.endSending(out)
	notLeader := &region.NotLeader{Region: p.region.Id}
	p.proposals.refuseWaiting(notLeader)
	p.refuseReads(notLeader)
	p.yieldLeadership(preferred, out.Stores)
}

// yieldLeadership starts a transfer if this peer leads, to a preferred peer if possible.
func (p *Peer) yieldLeadership(preferred []*metapb.Peer, stores *Stores) {
	if !p.leads() || p.transferring() {
		return
	}
	to := p.bestOf(preferred, stores)
	if to == 0 {
		to = p.bestOf(p.region.Peers, stores)
	}
	_ = p.raft.TransferLeader(to) // rejected: the next tick tries again
}

// nextSuccessor picks a different member in each term, so that two damaged replicas do
// not pass leadership back and forth forever.
func (p *Peer) nextSuccessor() []*metapb.Peer {
	at := p.role.Term % uint64(len(p.region.Peers))
	return p.region.Peers[at : at+1]
}

// clearDamage is called after a snapshot has replaced the rows. It discards earlier
// hashes and lets a damaged peer serve again.
func (p *Peer) clearDamage(since uint64, out *Output) {
	p.consistency = &consistency{since: since}
	if p.damaged != "" {
		p.damaged = ""
		out.Group.SetState(p.region.Id, DamageMark, nil)
	}
}
