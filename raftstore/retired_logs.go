package raftstore

// deleteRetiredLogs deletes the logs of replicas whose tombstones are durable.
func (s *Store) deleteRetiredLogs() {
	due := s.retiredLogs.Due(s.options.Engine.DurableSeq())
	if len(due) == 0 {
		return
	}
	if s.options.Emptied != nil && s.retiredLogs.All(s.options.Log.Regions()) {
		if err := s.options.Emptied(); err != nil {
			s.fail(err)
			return
		}
	}
	group := s.logWriter.Group()
	for _, id := range due {
		group.Destroy(id)
		// A merge does not wait until its source's last install is durable. Until now a crash
		// could have brought back the region, which would have needed the file.
		s.arrivals.release(id)
	}
	s.logWriter.Submit(group, afterSync{deleted: due})
}

// wantsFlush reports whether a peer, a snapshot or a retired log waits for the engine's
// flush. It resets flushWanted.
func (s *Store) wantsFlush() bool {
	return s.flushWanted.Swap(false) || s.retiredLogs.Pending()
}
