package peer

import (
	"github.com/pingcap/kvproto/pkg/metapb"

	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// The last replica of a region may be unable to lead it: it was removed from the region, is closed
// for a merge that can never finish, has missed a split, or is quarantined. Its rows are still the
// best that the cluster has. A recovery then gives them to new regions, the heirs:
//
//  1. The scheduler sends Dissolve, and repeats it until the heirs exist.
//  2. The peer leaves its group, and applies the end of its log, whose writes may have been
//     acknowledged.
//  3. It is removed like any other peer (destroy.go), except that the rows of the heirs stay
//     (apply/heirs.go).
//
// The heirs have new ids and a later version, so no remaining replica of the old region can join or
// contradict them.

// Dissolve asks the peer to end, and to leave its rows to the heirs. Reply gets nil once that has
// begun.
type Dissolve struct {
	Heirs []*metapb.Region // in key order, within the region's range
	Floor uint64           // of the heirs; 0 if they need none
	Reply apply.Reply
}

func (*Dissolve) peerMsg() {}

func (p *Peer) onDissolve(m *Dissolve, out *Output) {
	if why := p.prepareToDissolve(m.Heirs, out); why != "" {
		m.Reply.Answer(&region.Refused{Region: p.region.Id, Why: why})
		return
	}

	// A snapshot that failed halfway has left rows of no state that the region ever had. They are
	// deleted, and the next round of the recovery looks for other rows.
	if p.torn() == nil {
		p.heirs = &apply.Heirs{Regions: m.Heirs, Floor: m.Floor}
	}
	p.remove(out)
	m.Reply.Answer(nil)
}

// dissolving is the reason in the QuarantineMark of a peer in step 2.
const dissolving = "a recovery is giving its rows to new regions"

// Dissolving reports whether the peer has begun to give its rows to new regions.
func (v *View) Dissolving() bool { return v.Quarantined == dissolving }

// prepareToDissolve does step 2. It returns why the peer cannot end yet, or "".
func (p *Peer) prepareToDissolve(heirs []*metapb.Region, out *Output) string {
	isApplying := func() bool { return p.appliedIndex < p.raft.Committed() && !p.fault.halted }
	first, last := heirs[0], heirs[len(heirs)-1]
	switch {
	case p.torn() != nil:
		return ""
	case p.snapshots.install != nil || p.snapshots.arrived != nil:
		return "it is installing a snapshot"
	case p.merge.claim != nil && !p.fault.halted && !p.fault.kept:
		return "another region is taking it over"
	case !p.fault.halted && p.raft.Status().Durable != p.raft.Status().LastIndex:
		return "it is writing its log"
	case isApplying(): // the entries may change the members or the range
		return "it is applying its log"
	case p.leads() && p.raft.Status().Lost == nil && !p.merge.closed():
		return "it has a majority again"
	case !p.view.Initialised() || !region.Contains(p.region, first.StartKey) || !region.ContainsEnd(p.region, last.EndKey):
		return "its range has changed"
	}

	if !p.fault.halted {
		// The end of the log may have changes of members that were never committed. Neither the other
		// replicas nor the scheduler may believe them, even after a restart.
		out.Group.SetState(p.region.Id, QuarantineMark, []byte(dissolving))
		p.fallSilent(dissolving, out)
		p.takeTail(apply.InvolvesOtherRegion)
	}
	if isApplying() {
		return "it is applying the end of its log"
	}
	return ""
}
