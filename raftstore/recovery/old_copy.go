package recovery

import (
	"fmt"

	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
)

// OldCopy is the error for a disk that is an older copy, as after a machine was restored
// from a backup. It lacks votes and acknowledgements on which other stores rely.
type OldCopy struct{ Has, Had uint64 } // positions of the log: now, and as last reported

func (e *OldCopy) Error() string {
	return fmt.Sprintf("the disk is an older copy: its Raft log ends at position %d, and was at %d already", e.Has, e.Had)
}

// quarantineAll quarantines every replica in one durable write.
// REQUIRES: all logs have begun.
func (d *Disk) quarantineAll(why *OldCopy) error {
	g := &logstore.Group{}
	for _, id := range d.Log.Regions() {
		if log, _ := d.Log.Region(id); log.State(peer.QuarantineMark) == nil {
			peer.MarkOldCopy(g, id, why.Error())
		}
	}
	d.Logger.Error("replicas of an older copy neither vote nor acknowledge; the scheduler replaces them in regions with a healthy majority; for other regions see flotilla recover quorum --old-copies", "replicas", len(d.Log.Regions()), "err", why)
	if g.Empty() {
		return nil
	}
	return d.WriteLog(g)
}
