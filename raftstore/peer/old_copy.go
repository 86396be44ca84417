package peer

import "github.com/flotillakv/flotilla/raftstore/logstore"

// When the disk of a store is an older copy, its replicas have forgotten votes and
// acknowledgements. They are out of service, as after the loss of a log, and are replaced
// where a majority is well. Where it is not, somebody may accept that what they have
// forgotten is lost: the scheduler then has the best replica lead without the others,
// and that can be one of these.

// OldCopyMark is the region's mark in the log store that says that its replica is out of
// service for this reason; the QuarantineMark, which older releases know too, says so in words.
const OldCopyMark byte = 7

// MarkOldCopy marks a region whose replica is part of an older copy.
func MarkOldCopy(g *logstore.Group, region uint64, why string) {
	g.SetState(region, QuarantineMark, []byte(why))
	g.SetState(region, OldCopyMark, []byte{1})
}

// acceptOldCopy brings a replica back into service that is to lead.
func (p *Peer) acceptOldCopy(out *Output) {
	out.Group.SetState(p.region.Id, QuarantineMark, nil)
	out.Group.SetState(p.region.Id, OldCopyMark, nil)
	p.become(active)
	p.fault.reason, p.fault.oldCopy = "", false
	p.replaceView()
}
