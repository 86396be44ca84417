package peer

import (
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A split, from the wish to the fact:
//
//  1. Somebody knows keys to cut at: a walk over a region that has grown
//     (checkSplit), a look at its reads, the scheduler, or a client. Ids for the new
//     regions and their peers come from the scheduler (raftstore/split.go).
//  2. The leader proposes them (proposeSplit). From there on it has no lease: once
//     the entry is committed another store may have applied it, elected a leader of a
//     new region and accepted writes that a read here would not see.
//  3. apply writes all the regions in the batch of the entry (apply/split.go).
//     Commands behind it in the log that were made for the old shape are refused.
//  4. The peer takes its new descriptor (onSplit). The store's table of regions
//     changes in one step, and the new peers are created (raftstore/lifecycle.go): the
//     log begins at 5/5, then there is a peer. In between the region is known but not
//     reached, and votes for it are kept.
//  5. The new peer beside the old leader stands for election at once, and the old
//     leader tells the others that the split is committed: those that have it applied
//     before a time-out ends will vote.
//  6. The scheduler is told by the leader of the old region, and by those of the new
//     ones.
//
// A crash between 3 and 4 leaves the new regions without logs, when the engine has
// the batch: recovery begins them (raftstore/recover.go). Or the engine has lost the
// batch: then the entry is applied again, finds logs that began, and keeps them.
// Nothing must come in between, least of all a snapshot that jumps over the split; so
// the group in which the new logs begin also says that the entry is committed.

// proposeSplit proposes a split.
func (p *Peer) proposeSplit(m *ProposeAdmin) error {
	if _, _, err := apply.SplitRegion(p.region, m.Command.GetSplits()); err != nil {
		return err
	}
	if region.Joint(p.region) {
		return &region.Refused{Region: p.region.Id, Why: "a change of its members is not complete"}
	}
	index, err := p.proposeAdmin(m.Command, m.Reply)
	if err != nil {
		return err
	}
	p.lease.hold(index)
	return nil
}

// onSplit takes the part of the region that is left to this peer.
func (p *Peer) onSplit(c *apply.Split, out *Output) {
	if c.Shared {
		p.estimate.share(uint64(len(c.Regions)))
	} else {
		p.estimate.forget()
	}
	out.Lifecycle = append(out.Lifecycle, &Split{
		Was: p.region, Now: c.Derived, Born: c.Born, Campaign: p.leads(), Size: p.estimate.size, Damaged: p.damaged,
	})
	p.writeHardState(out)
	p.takeRegion(c.Derived)
	if p.leads() {
		p.raft.Announce()
		out.Tasks = append(out.Tasks, &ReportSplit{Regions: c.Regions})
	}
}

// checkSplit has the region measured when that may show that it is too large.
func (p *Peer) checkSplit(out *Output) {
	if !p.leads() {
		return
	}
	if w := p.estimate.due(p.config); w != noScan {
		p.estimate.ask(w)
		out.Tasks = append(out.Tasks, &CheckSplit{Region: p.region, Survey: w == survey})
	}
}

// onMeasured hears what a walk over the region has found.
func (p *Peer) onMeasured(m Measured) {
	p.estimate.asked = noScan
	if m.Version == region.EpochOf(p.region).Version {
		p.estimate.onMeasured(m, p.config)
	}
}
