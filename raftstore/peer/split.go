package peer

import (
	"github.com/flotillakv/flotilla/raftstore/apply"
	"github.com/flotillakv/flotilla/raftstore/region"
)

// A split:
//
//  1. Split keys come from a scan of a grown region (checkSplit), from its load,
//     from the scheduler or from a client. The scheduler allocates the ids of the new
//     regions and peers.
//  2. The leader proposes them (proposeSplit). From there on it has no lease: once
//     the entry is committed another store may have applied it, elected a leader of a
//     new region and accepted writes that a read here would not see.
//  3. apply writes all the regions in the batch of the entry (apply/split.go). Later
//     commands that were made for the old epoch are rejected.
//  4. The peer takes its new descriptor (onSplit). The store's table of regions changes
//     in one step, and the new peers are created (raftstore/lifecycle.go): the log begins
//     at index 5, term 5, and then the peer starts. In between the region is known but
//     unreachable, and vote requests for it are kept.
//  5. The new peer beside the old leader stands for election at once, and the old leader
//     tells the others that the split is committed: replicas that apply it before a
//     time-out ends will vote.
//  6. The leaders of the old and the new regions report to the scheduler.
//
// After a crash between 3 and 4, the engine may have the batch; recovery then creates the
// missing logs. If the engine has lost the batch, the entry is applied again and keeps
// any logs that exist. A snapshot must not skip the split meanwhile, so the log group
// that creates the new logs also records the entry as committed.

// proposeSplit proposes a split.
func (p *Peer) proposeSplit(m *ProposeAdmin) error {
	if _, _, err := apply.SplitRegion(p.region, m.Command.GetSplits()); err != nil {
		return err
	}
	if region.Joint(p.region) {
		return &region.Refused{Region: p.region.Id, Why: "a membership change is in progress"}
	}
	index, err := p.proposeAdmin(m.Command, m.Reply)
	if err != nil {
		return err
	}
	p.lease.Hold(index)
	return nil
}

// onSplit takes the part of the region that is left to this peer.
func (p *Peer) onSplit(c *apply.Split, out *Output) {
	if c.Shared && p.leads() { // a follower does not scan, so it could not correct a share
		p.estimate.share(uint64(len(c.Regions)))
	} else {
		p.estimate.forget()
	}
	out.Lifecycle = append(out.Lifecycle, &Split{
		Was: p.region, Now: c.Derived, Created: c.Created, Campaign: p.leads(), Size: p.estimate.size, Floor: c.Floor, ResetTime: c.ResetTime, Damaged: p.damaged,
	})
	p.writeHardState(out)
	p.takeRegion(c.Derived)
	if p.leads() {
		p.raft.Announce()
		out.Tasks = append(out.Tasks, &ReportSplit{Regions: c.Regions})
	}
}

// checkSplit requests a scan if the region's size is unknown or may be too large.
func (p *Peer) checkSplit(out *Output) {
	if !p.leads() {
		return
	}
	if w := p.estimate.due(p.config); w != noScan {
		p.requestScan(w, out)
	} else if p.estimate.ticks == 0 && p.quotaNeedsScan(p.estimate.age >= lateChecks) {
		p.requestScan(survey, out)
	}
}

// quotaNeedsScan reports whether the region counts towards a quota, and its estimate has drifted.
func (p *Peer) quotaNeedsScan(late bool) bool {
	return p.estimate.asked == noScan && p.estimate.drifted(late) && p.metered != nil && p.metered(p.region)
}

// surveyAsleep requests a scan if a sleeping region may have shrunk. The region stays asleep.
func (p *Peer) surveyAsleep(out *Output) {
	if p.leads() && p.estimate.asked == noScan && (p.estimate.doubtful() || p.quotaNeedsScan(true)) {
		p.requestScan(survey, out)
	}
}

func (p *Peer) requestScan(w scan, out *Output) {
	p.estimate.ask(w)
	out.Tasks = append(out.Tasks, &CheckSplit{Region: p.region, Survey: w == survey})
}

// onMeasured handles the result of a scan.
func (p *Peer) onMeasured(m Measured) {
	p.estimate.asked = noScan
	if m.Version == region.EpochOf(p.region).Version {
		p.estimate.onMeasured(m, p.config)
		p.reportSize()
	}
}
