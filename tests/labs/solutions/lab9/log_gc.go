package lab9

import "github.com/flotillakv/flotilla/tests/labs/suites/lab9/machine"

// checkLog is called at every tick of an initialized peer. If its log holds more than
// Config.LogLimit applied entries, it has the log GC worker drop enough of them, or all (compactLog).
// A follower that is behind does not hold a leader's log back.
//
// There is one exception, from step 9b.5: a leader keeps the entries after a snapshot that is on
// its way to a member. Raft's Status shows such snapshots.
//
//lab:gap 9b.1
func (p *Peer) checkLog() {
	s, peerID, index := p.store, p.id, p.applied
	for _, member := range p.raft.Status().Progress {
		if member.PendingSnapshot != 0 {
			index = min(index, member.PendingSnapshot)
		}
	}
	if index > p.log().Base.Index+s.Config.LogLimit {
		s.schedule(machine.LogGCWorker, func() { s.compactLog(peerID, index) })
	}
}

// compactLog runs on the log GC worker, and drops a peer's entries up to index, which is applied.
// After a crash at any moment, the log must still have every entry whose effects the engine has lost.
//
//lab:gap 9b.1
func (s *Store) compactLog(peerID, index uint64) {
	s.Engine.Sync()
	s.Logs.Compact(peerID, index)
}
