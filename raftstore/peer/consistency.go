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

// Do the replicas of a region hold the same? A check, from the wish to the verdict:
//
//  1. The store asks the leader (CheckConsistency), which proposes ComputeHash.
//  2. Every replica takes a view as of that entry and has it hashed in the background
//     (Hashed). A row that cannot be read makes a hash that equals none.
//  3. Each tells the leader (HashReport). Reports to a leader that has not asked, and of
//     another entry than the one it asked about, count for nothing.
//  4. As soon as a quorum of the voters has reported the same the leader proposes it
//     (VerifyHash); when all have and none has a quorum, that.
//  5. A replica that holds something else than a quorum goes out of service (markDamaged),
//     is reported, and is replaced by one that a snapshot makes. If that is the leader, it
//     serves nobody from 4 on and hands leadership to one of the quorum. Without a quorum
//     nobody goes: the region says that it is inconsistent.
//
// A region that has changed in between is not judged: so the quorum of 4 is one of those
// who are members in 5, and goes on without the others. Whatever is lost on
// the way, by a crash or with a leader, ends the check without a verdict, and the next
// one finds the same. A crash that has entries applied again has them hashed again.

// DamageMark is the region's mark in the log store that says why its replica, whose
// rows are wrong, is out of service.
const DamageMark byte = 5

// HashReportType is the type of the message that tells a leader what a replica holds:
// the index is the entry's, the hash is the message's extra context. Index 0 asks for a
// check.
const HashReportType raft_serverpb.ExtraMessageType = 1001

// CheckConsistency asks a leader to have the replicas compared, unless that is under way.
type CheckConsistency struct{}

// Hashed: the rows of this replica as of an entry have this hash; none if they cannot
// be read.
type Hashed struct {
	Index uint64
	Hash  []byte
}

// HashReport is what another replica has found.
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
	Found   string // who holds what
}

// Verdict of a check.
type Verdict uint8

// The verdicts.
const (
	CheckUndone   Verdict = iota // it came to nothing
	HoldsTheSame                 // as a quorum
	HoldsAnother                 // than a quorum: this replica goes out of service
	NobodyIsRight                // no quorum holds the same
)

// consistency is what a peer remembers of a check; nil when there is none.
type consistency struct {
	index   uint64 // as of which the next two are
	own     *HashReport
	verdict []byte

	said  int // how often the leader was told of own
	ticks int // since then, or, at the leader, since it asked

	since uint64 // rows as of earlier entries were replaced by a snapshot

	// Of the leader that asked:
	asked   uint64         // the entry; 0: none
	of      *metapb.Region // as it was then
	reports []*HashReport
}

// consistencyAt is what is known as of an index, nil if that is of no interest any more.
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

// checks says that this leader's check is under way.
func (p *Peer) checks() bool { return p.consistency != nil && p.consistency.asked != 0 }

// reportTimes is how often a replica tells what it holds, an election time-out apart,
// until it hears the verdict: messages may be lost.
const reportTimes = 5

// tickCheck goes on with what is known of a check.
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

// reportHash tells it what this replica holds.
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

// onHashed takes in what this replica holds, and tells the leader (3). One that was
// judged already has no say.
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

// heldBy is the hash that so many have reported, nil if there is none. Rows that
// cannot be read are not the same as any others.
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

// differ says whether not all that was reported is the same.
func (c *consistency) differ() bool {
	return len(c.reports) > 0 && (len(c.reports[0].Hash) == 0 || len(c.holders(c.reports[0].Hash)) < len(c.reports))
}

// found says who has reported what.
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

// onHashVerified hears the verdict (5).
func (p *Peer) onHashVerified(v *apply.HashVerified, out *Output) {
	if p.fault.reason != "" {
		return
	}
	p.published.inconsistent.Store(len(v.Hash) == 0)
	if len(v.Hash) == 0 {
		p.checked(NobodyIsRight, v.Found, out)
		return
	}
	if c := p.consistencyAt(v.Index); c != nil {
		c.verdict = v.Hash
		p.compare(out)
	}
}

// compare holds what this replica has against the verdict, once both are known.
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

// RowsDiffer is why a replica goes out of service that does not hold what a quorum does.
type RowsDiffer struct{ Found string }

func (e *RowsDiffer) Error() string {
	return "its rows are not those of the other replicas: " + e.Found
}

// markDamaged takes this peer out of service because its rows are not those that a quorum
// holds. Its log is right, so it goes on keeping that, votes and applies; but it serves
// nobody, and hands leadership on whenever it has it.
func (p *Peer) markDamaged(why string, preferred []*metapb.Peer, out *Output) {
	if p.damaged != "" || p.fault.reason != "" {
		return
	}
	err := &RowsDiffer{why}
	p.damaged = err.Error()
	out.Group.SetState(p.region.Id, DamageMark, []byte(p.damaged))
	out.Quarantined = append(out.Quarantined, Rejection{Region: p.region.Id, Err: err})
	p.checked(HoldsAnother, "", out)
	p.lease.open = false
	p.replaceView()
	p.endSending(out)
	notLeader := &region.NotLeader{Region: p.region.Id}
	p.proposals.refuseWaiting(notLeader)
	p.reads.refuse(notLeader)
	p.yieldLeadership(preferred)
}

// yieldLeadership gives leadership away, if this peer has it: to one of the heirs if possible.
func (p *Peer) yieldLeadership(preferred []*metapb.Peer) {
	if !p.leads() || p.transferring() {
		return
	}
	to := p.bestOf(preferred)
	if to == 0 {
		to = p.bestOf(p.region.Peers)
	}
	_ = p.raft.TransferLeader(to) // refused: the next tick tries again
}

// nextSuccessor is another member in every term: should there be more whose rows are wrong,
// they do not hand leadership to each other for ever.
func (p *Peer) nextSuccessor() []*metapb.Peer {
	at := p.role.Term % uint64(len(p.region.Peers))
	return p.region.Peers[at : at+1]
}

// clearDamage follows a snapshot that has replaced the rows: what was known of them is of
// no interest, and a peer whose rows were wrong is in service again.
func (p *Peer) clearDamage(since uint64, out *Output) {
	p.consistency = &consistency{since: since}
	if p.damaged != "" {
		p.damaged = ""
		out.Group.SetState(p.region.Id, DamageMark, nil)
	}
}
