package raftstore

import "time"

// A disk that hangs gives no error. Its store goes on sending heartbeats, which need no
// disk, so nobody else is elected, and nothing that its leaders are asked to write is
// ever applied. So leaders are handed on when a write of the log takes too long; that
// needs no disk either. Without it this store cannot lead again, because its own vote
// must be durable to count.

// stallTimeouts is how many of the longest election time-outs a write may take. A disk
// that is only slow now and then should not move leaders around.
const stallTimeouts = 2

// yieldWhenStalled is called every tick.
func (s *Store) yieldWhenStalled() {
	patience := stallTimeouts * time.Duration(s.config.ElectionTicksMax) * s.config.TickInterval
	took := s.logWriter.InProgress()
	if took < patience || s.ticks%uint64(s.config.ElectionTicks) != 0 {
		return
	}
	if led := s.askToLead(nil); led > 0 {
		s.logger.Error("the disk of the raft log hangs: leaders are handed on", "took", took, "count", led)
	}
}
