package peer

import "github.com/flotillakv/flotilla/raftstore/logstore"

// When the disk of a store is an older copy, its replicas have forgotten votes and
// acknowledgements. They are quarantined, and replaced in regions with a healthy
// majority. In other regions an operator may accept the loss. The scheduler then forces
// the best replica to lead, which may be an old copy.

// OldCopyMark is the log store mark of a replica that is quarantined as an old copy. It
// accompanies QuarantineMark, which older releases know too.
const OldCopyMark byte = 7

// MarkOldCopy marks a region whose replica is part of an older copy.
func MarkOldCopy(g *logstore.Group, region uint64, why string) {
	g.SetState(region, QuarantineMark, []byte(why))
	g.SetState(region, OldCopyMark, []byte{1})
}

// acceptOldCopy ends the quarantine of an old copy that is forced to lead.
func (p *Peer) acceptOldCopy(out *Output) {
	out.Group.SetState(p.region.Id, QuarantineMark, nil)
	out.Group.SetState(p.region.Id, OldCopyMark, nil)
	p.become(active)
	p.fault.reason, p.fault.oldCopy = "", false
	p.replaceView()
}
