package raftstore

import (
	"fmt"

	"github.com/flotillakv/flotilla/raftstore/logstore"
	"github.com/flotillakv/flotilla/raftstore/peer"
)

// OldCopy says that the disk of a store is an older copy, as after a machine was restored
// from a snapshot: votes and acknowledgements that other stores count on are missing.
type OldCopy struct{ Has, Had uint64 } // positions of the log: now, and when the store was heard last

func (e *OldCopy) Error() string {
	return fmt.Sprintf("the disk is an older copy: its Raft log ends at position %d, and was at %d already", e.Has, e.Had)
}

// muteReplicas takes everything that an older copy holds out of service, at once and
// durably. REQUIRES: all logs have begun.
func (s *Store) muteReplicas(why *OldCopy) error {
	g := &logstore.Group{}
	for _, id := range s.options.Log.Regions() {
		if log, _ := s.options.Log.Region(id); log.State(peer.QuarantineMark) == nil {
			peer.MarkOldCopy(g, id, why.Error())
		}
	}
	s.logger.Error("replicas of an older copy neither vote nor acknowledge: the scheduler replaces them where a majority is well; elsewhere see flotilla recover quorum --old-copies", "replicas", len(s.options.Log.Regions()), "err", why)
	if g.Empty() {
		return nil
	}
	return s.logWriter.Write(g)
}
